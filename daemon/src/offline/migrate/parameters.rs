//! The cluster's parameters in a block 0 of format 3.

use raftbank_ledger::{Block, GENESIS_KEY, Operation};

/// The value of `raftbank/genesis` in the old block 0.
pub struct Parameters {
    pub bytes: Vec<u8>,
    pub name: String,
    pub members: Vec<String>,
    pub salt: String,
}

impl Parameters {
    /// Name ‖ salt ‖ number of members ‖ members ‖ difficulty ‖ time. Each text follows its one-byte length.
    pub fn of(genesis: &Block) -> Option<Self> {
        let Operation::Put { key, value } = &genesis.entries.first()?.request.operation else { return None };
        let mut rest = &value[..];
        let name = text(&mut rest)?;
        let salt = text(&mut rest)?;
        let members = (0..*rest.split_off_first()?).map(|_| text(&mut rest)).collect::<Option<_>>()?;
        let header = [&[genesis.header.difficulty][..], &genesis.header.time_ms.to_be_bytes()].concat();
        (key == GENESIS_KEY && rest == header).then(|| Self { bytes: value.clone(), name, members, salt })
    }
}

fn text(bytes: &mut &[u8]) -> Option<String> {
    let length = usize::from(*bytes.split_off_first()?);
    String::from_utf8(bytes.split_off(..length)?.to_vec()).ok()
}
