//! Vectors of membership changes: the chain, the keys file that follows it, and unsigned changes.

use anyhow::{Context, Result};
use raftbank_ledger::{Hash, MemberChange, NodeName, Operation, Request, RequestId};
use raftbank_proofs::{Keys, SignerKey, VotersProof, block_json, node_key_name};

use super::files::Vectors;
use super::{SampleLedger, public};

/// The size of this chain's newest checkpoint.
const SIZE: usize = 14;

pub(super) fn request(id: &str, change: MemberChange) -> Result<Request> {
    Ok(Request::new(RequestId::parse(id)?, Operation::Member(change))?)
}

impl SampleLedger {
    /// The base ledger, after `n4` has joined and `n1` has left, and the keys file that follows those changes.
    pub fn with_changes(salt: &str) -> Result<(Self, Keys)> {
        let mut ledger = Self::new(salt)?;
        let mut keys = ledger.keys()?;
        let node = |name: &str| NodeName::parse(name);
        let name = node_key_name(&ledger.cluster_id(), &node("n4")?);
        ledger.signers.push(SignerKey::new(&name, raftbank_proofs::KeyKind::Node, &[4; 32])?);
        let add = |name: &str, seed, votes| {
            Ok::<_, anyhow::Error>(MemberChange::Add { name: node(name)?, key: public(seed), votes })
        };
        let remove = |name: &str| Ok::<_, anyhow::Error>(MemberChange::Remove { name: node(name)? });
        let first = vec![
            request("add-4", add("n4", 4, true)?)?,
            request("add-5", add("n5", 5, false)?)?,
            request("taken", add("n6", 4, true)?)?,
            request("nobody", remove("n7")?)?,
            request("too-early", MemberChange::Signed { note: String::new() })?,
        ];
        ledger.push(first, 9)?;
        let promoted = vec![
            request("promote-4", MemberChange::Promote { number: 4 })?,
            request("promote-5", MemberChange::Promote { number: 5 })?,
            request("again", MemberChange::Promote { number: 4 })?,
        ];
        ledger.push(promoted, 10)?;
        keys.follow(ledger.sign("signed-4", &[0, 1])?)?;
        let changed = vec![
            request("rekey-5", MemberChange::Rekey { name: node("n5")?, key: public(6) })?,
            request("remove-1", remove("n1")?)?,
        ];
        ledger.push(changed, 12)?;
        keys.follow(ledger.sign("signed-1", &[1, 2, 3])?)?;
        Ok((ledger, keys))
    }

    /// Records that these members have signed the last block. Returns the resulting proof of the voters.
    pub(super) fn sign(&mut self, id: &str, signers: &[usize]) -> Result<VotersProof> {
        let checkpoint = self.signed_by(self.blocks.len(), signers);
        let number = self.blocks.len() as u64;
        let proof = self.voters(checkpoint.clone())?;
        self.push(vec![request(id, MemberChange::Signed { note: checkpoint.to_string() })?], number)?;
        Ok(proof)
    }

    /// Proves the voters after the last block.
    fn voters(&self, checkpoint: raftbank_proofs::Checkpoint) -> Result<VotersProof> {
        let (state, block) = self.states.last().zip(self.blocks.last()).context("a block")?;
        Ok(VotersProof {
            members: state.members().clone(),
            header: block.header.clone(),
            salt: state.members_salt(),
            siblings: state.prove_members().siblings,
            log: self.log_proof(self.blocks.len() - 1, checkpoint),
        })
    }
}

pub(super) fn all(vectors: &mut Vectors) -> Result<()> {
    let (ledger, keys) = SampleLedger::with_changes("pepper")?;
    let export = |ledger: &SampleLedger| {
        ledger.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect::<String>()
    };
    let chain = vectors.file("members-chain.jsonl", export(&ledger));
    let followed = vectors.file("members-keys.txt", &keys);
    let head = vectors.file("members-checkpoint.txt", ledger.signed_by(SIZE, &[2, 3]));
    vectors.case(0, "members come and go", &["export", &chain]);
    vectors.case(0, "and their head", &["export", &chain, "--checkpoint", &head, "--keys", &followed]);
    vectors.case(0, "signed by the members of now", &["checkpoint", &head, "--keys", &followed]);
    vectors.case(6, "one of them is new to this file", &["checkpoint", &head, "--keys", "keys.txt"]);
    vectors.case(0, "an old receipt stays valid", &["receipt", "receipt-r1.txt", "--keys", &followed]);
    let old = vectors.file("bad-members-checkpoint.txt", ledger.signed_by(SIZE, &[0, 1]));
    vectors.case(6, "signed by one that has left", &["checkpoint", &old, "--keys", &followed]);
    let text = export(&ledger).replacen("\"outcome\":\"key_in_use\"", "\"outcome\":\"committed\"", 1);
    let bad = vectors.file("bad-members-chain.jsonl", text);
    vectors.case(6, "two members with one key", &["export", &bad]);

    let lines: Vec<String> = keys.to_string().lines().map(|line| format!("{line}\n")).collect();
    let second = lines.len() - 1;
    let first = lines.len() - 3;
    let mut swapped = lines.clone();
    swapped.swap(first, second);
    let bad = vectors.file("bad-members-keys-order.txt", swapped.concat());
    vectors.case(6, "changes in the wrong order", &["checkpoint", &head, "--keys", &bad]);
    let bad = vectors.file("bad-members-keys-gap.txt", [&lines[..first], &lines[second..]].concat().concat());
    vectors.case(6, "a change that the known members have not signed", &["checkpoint", &head, "--keys", &bad]);

    // The same keys are also members of another cluster.
    let others = SampleLedger::with_changes("salt")?.1.to_string();
    let change = others.lines().find(|line| line.starts_with("change ")).context("a change")?;
    let bad = vectors.file("bad-members-keys-other.txt", [&lines[..first], &[format!("{change}\n")]].concat().concat());
    vectors.case(6, "a change of another bank", &["checkpoint", "checkpoint-9.txt", "--keys", &bad]);

    // A refound: no quorum signs it, and the cluster gets a new identity.
    let (mut refounded, _) = SampleLedger::with_changes("pepper")?;
    let refound = MemberChange::Refound { number: 2, identity: Hash([7; 32]) };
    refounded.push(
        vec![request("refound", refound)?, request("alone", MemberChange::Remove { name: NodeName::parse("n2")? })?],
        14,
    )?;
    let chain = vectors.file("members-refounded-chain.jsonl", export(&refounded));
    vectors.case(0, "a bank that was founded anew", &["export", &chain]);
    Ok(())
}
