//! Vectors of a bank whose members change: the chain, the keys file that follows it, and changes that nobody has signed.

use anyhow::{Context, Result};
use raftbank_ledger::{Hash, MemberChange, NodeName, Operation, Request, RequestId};
use raftbank_proofs::{Keys, SignerKey, VotersProof, block_json, node_key_name};

use super::files::Made;
use super::{Bank, public};

/// Blocks in the newest head of this chain.
const SIZE: usize = 14;

fn request(id: &str, change: MemberChange) -> Result<Request> {
    Ok(Request::new(RequestId::parse(id)?, Operation::Member(change))?)
}

impl Bank {
    /// The bank of the other vectors, to which `n4` comes, and which `n1` leaves. With the keys file that follows.
    ///
    /// # Errors
    /// None, if the rules of the bank are as they were.
    pub fn with_changes(salt: &str) -> Result<(Self, Keys)> {
        let mut bank = Self::new(salt)?;
        let mut keys = bank.keys()?;
        let node = |name: &str| NodeName::parse(name);
        let name = node_key_name(&bank.cluster_id(), &node("n4")?);
        bank.signers.push(SignerKey::new(&name, raftbank_proofs::KeyKind::Node, &[4; 32])?);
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
        bank.push(first, 9)?;
        let promoted = vec![
            request("promote-4", MemberChange::Promote { number: 4 })?,
            request("promote-5", MemberChange::Promote { number: 5 })?,
            request("again", MemberChange::Promote { number: 4 })?,
        ];
        bank.push(promoted, 10)?;
        keys.follow(bank.sign("signed-4", &[0, 1])?)?;
        let changed = vec![
            request("rekey-5", MemberChange::Rekey { name: node("n5")?, key: public(6) })?,
            request("remove-1", remove("n1")?)?,
        ];
        bank.push(changed, 12)?;
        keys.follow(bank.sign("signed-1", &[1, 2, 3])?)?;
        Ok((bank, keys))
    }

    /// Puts onto the chain that these have signed its last block. Returns what that proves.
    fn sign(&mut self, id: &str, signers: &[usize]) -> Result<VotersProof> {
        let checkpoint = self.signed_by(self.blocks.len(), signers);
        let number = self.blocks.len() as u64;
        let proof = self.voters(checkpoint.clone())?;
        self.push(vec![request(id, MemberChange::Signed { note: checkpoint.to_string() })?], number)?;
        Ok(proof)
    }

    /// Who votes after the last block.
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

pub(super) fn all(made: &mut Made) -> Result<()> {
    let (bank, keys) = Bank::with_changes("pepper")?;
    let export = |bank: &Bank| bank.blocks.iter().map(|block| format!("{}\n", block_json(block))).collect::<String>();
    let chain = made.file("members-chain.jsonl", export(&bank));
    let followed = made.file("members-keys.txt", &keys);
    let head = made.file("members-checkpoint.txt", bank.signed_by(SIZE, &[2, 3]));
    made.case(0, "members come and go", &["export", &chain]);
    made.case(0, "and their head", &["export", &chain, "--checkpoint", &head, "--keys", &followed]);
    made.case(0, "signed by the members of now", &["checkpoint", &head, "--keys", &followed]);
    made.case(6, "one of them is new to this file", &["checkpoint", &head, "--keys", "keys.txt"]);
    made.case(0, "an old receipt stays valid", &["receipt", "receipt-r1.txt", "--keys", &followed]);
    let old = made.file("bad-members-checkpoint.txt", bank.signed_by(SIZE, &[0, 1]));
    made.case(6, "signed by one that has left", &["checkpoint", &old, "--keys", &followed]);
    let text = export(&bank).replacen("\"outcome\":\"key_in_use\"", "\"outcome\":\"committed\"", 1);
    let bad = made.file("bad-members-chain.jsonl", text);
    made.case(6, "two members with one key", &["export", &bad]);

    let lines: Vec<String> = keys.to_string().lines().map(|line| format!("{line}\n")).collect();
    let (second, first) = (lines.len() - 1, lines.len() - 3);
    let mut swapped = lines.clone();
    swapped.swap(first, second);
    let bad = made.file("bad-members-keys-order.txt", swapped.concat());
    made.case(6, "changes in the wrong order", &["checkpoint", &head, "--keys", &bad]);
    let bad = made.file("bad-members-keys-gap.txt", [&lines[..first], &lines[second..]].concat().concat());
    made.case(6, "a change that the known members have not signed", &["checkpoint", &head, "--keys", &bad]);

    // The machines are also in another bank, with the same keys.
    let others = Bank::with_changes("salt")?.1.to_string();
    let change = others.lines().find(|line| line.starts_with("change ")).context("a change")?;
    let bad = made.file("bad-members-keys-other.txt", [&lines[..first], &[format!("{change}\n")]].concat().concat());
    made.case(6, "a change of another bank", &["checkpoint", "checkpoint-9.txt", "--keys", &bad]);

    // The last member goes on alone: nobody has signed that, and the bank is another one.
    let (mut anew, _) = Bank::with_changes("pepper")?;
    let refound = MemberChange::Refound { number: 2, identity: Hash([7; 32]) };
    anew.push(
        vec![request("refound", refound)?, request("alone", MemberChange::Remove { name: NodeName::parse("n2")? })?],
        14,
    )?;
    let chain = made.file("members-refounded-chain.jsonl", export(&anew));
    made.case(0, "a bank that was founded anew", &["export", &chain]);
    Ok(())
}
