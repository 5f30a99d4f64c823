//! The members' feature levels, for `upgrade` and `upgrade finalize`. See `upgrade.rs`.

use std::collections::BTreeMap;

use raftbank_consensus::NodeId;

use crate::context::Context;
use crate::message::Body;

#[derive(Debug)]
pub(crate) struct Survey {
    /// The highest level that each member has said it supports.
    pub levels: BTreeMap<NodeId, u32>,
}

impl Survey {
    /// Starts with this node's own answer.
    pub fn new(cx: &Context) -> Self {
        Self { levels: BTreeMap::from([(cx.id(), cx.config().level_max)]) }
    }

    /// Asks the members that have not answered.
    pub fn ask(&self, cx: &mut Context) {
        for id in cx.others().into_iter().filter(|id| !self.levels.contains_key(id)) {
            cx.send(id, Body::Survey { asked_ms: cx.now_ms() });
        }
    }
}
