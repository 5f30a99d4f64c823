//! Checks that blocks form a hash chain, and follows the membership, without executing them.

use raftbank_ledger::{Block, Hash, MemberChange, Members, Operation, Outcome, State, Violation};
use raftbank_proofs::{KeyKind, Keys, ProofError, VerifierKey, node_key_name};

/// The last block of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tip {
    /// Its height.
    pub height: u64,
    /// Its hash.
    pub hash: Hash,
}

/// Follows the blocks seen so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChainTracker {
    pub tip: Option<Tip>,
    /// Whether any of them changed the membership.
    pub members_changed: bool,
    /// Whether any of them has a movement root.
    pub has_movements: bool,
    /// Known only if they began with block 0.
    origin: Option<Origin>,
}

#[derive(Clone, Debug)]
struct Origin {
    cluster_id: Hash,
    difficulty: u8,
    members: Members,
    /// The members when the cluster got its current identity.
    first: Members,
}

impl ChainTracker {
    pub fn after(tip: Option<Tip>) -> Self {
        Self { tip, ..Self::default() }
    }

    pub fn next_height(&self) -> u64 {
        self.tip.map_or(0, |tip| tip.height + 1)
    }

    /// Adds the next block. If the chain began with block 0, this includes all of [`Block::check_static`].
    pub fn push(&mut self, block: &Block) -> Result<(), Violation> {
        let header = &block.header;
        if header.height != self.next_height() {
            return Err(Violation::Height { expected: self.next_height(), found: header.height });
        }
        match self.tip {
            None => {
                let (state, _) = State::new(block)?;
                let members = state.members().clone();
                let first = state.members().clone();
                self.origin = Some(Origin { cluster_id: block.hash(), difficulty: state.difficulty(), members, first });
            }
            Some(tip) if header.previous != tip.hash => {
                return Err(Violation::Previous { expected: tip.hash, found: header.previous });
            }
            Some(_) => {
                let known = self.origin.as_ref().map(|origin| (origin.difficulty, origin.cluster_id));
                let (difficulty, cluster_id) = known.unwrap_or((header.difficulty, header.cluster_id));
                block.check_static(difficulty, cluster_id)?;
                self.follow_members(block)?;
                self.has_movements |= block.movement_root().is_some();
            }
        }
        self.tip = Some(Tip { height: header.height, hash: block.hash() });
        Ok(())
    }

    fn follow_members(&mut self, block: &Block) -> Result<(), Violation> {
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            let Operation::Member(change) = &entry.request.operation else { continue };
            self.members_changed = true;
            let Some(origin) = &mut self.origin else { continue };
            let changed = origin.members.change(change, block.header.height);
            changed.map_err(|_| Violation::Members("it commits a change that the ledger refuses"))?;
            if let MemberChange::Refound { .. } = change {
                origin.first = origin.members.clone();
            }
        }
        Ok(())
    }

    /// Returns the keys of the first voters under the current identity, or `None` unless the chain began with block 0.
    pub fn first_keys(&self) -> Option<Result<Keys, ProofError>> {
        let Origin { cluster_id, first, .. } = self.origin.as_ref()?;
        let identity = first.identity(*cluster_id);
        let keys = first
            .voters()
            .map(|(_, voter)| VerifierKey::new(&node_key_name(&identity, &voter.name), KeyKind::Node, &voter.key.0));
        Some(keys.collect::<Result<_, _>>().and_then(Keys::new))
    }
}
