//! Merges the event streams of several nodes into one.

use std::ops::RangeInclusive;

use raftbank_api::WatchEvent;

/// A block's height, and how many of its balances have followed. All nodes report them in the same order.
type Position = (u64, usize);

pub struct Merge {
    streams: Vec<Stream>,
    /// The stream whose role and relay events are passed on.
    followed: usize,
    /// Whether the followed node lacked a leader at the last review already. An election is no reason to leave it.
    was_leaderless: bool,
    printed: Position,
}

#[derive(Clone, Default)]
struct Stream {
    role: Option<WatchEvent>,
    position: Position,
    has_ended: bool,
}

impl Stream {
    fn knows_leader(&self) -> bool {
        matches!(self.role, Some(WatchEvent::Role { leader: Some(_), .. }))
    }
}

impl Merge {
    /// Blocks up to `height` are old, even if a node that was behind reports them.
    pub fn new(streams: usize, followed: usize, height: u64) -> Self {
        Self {
            streams: vec![Stream::default(); streams],
            followed,
            was_leaderless: false,
            printed: (height, usize::MAX),
        }
    }

    /// The blocks that printing this event would skip. A restarted node does not repeat what it applied meanwhile.
    pub fn gap_before(&self, event: &WatchEvent) -> Option<RangeInclusive<u64>> {
        let WatchEvent::Block { height, .. } = event else { return None };
        let (last, balances) = self.printed;
        let has_begun = balances != usize::MAX;
        (has_begun && *height > last + 1).then(|| last + 1..=height - 1)
    }

    /// Returns the event if it is to be printed.
    pub fn accept(&mut self, at: usize, event: WatchEvent) -> Option<WatchEvent> {
        let stream = &mut self.streams[at];
        stream.has_ended = false;
        if let WatchEvent::Role { .. } = event {
            stream.role = Some(event.clone());
        }
        match event {
            WatchEvent::Block { height, .. } => stream.position = (height, 0),
            WatchEvent::Balance { .. } => stream.position.1 += 1,
            _ => return (at == self.followed).then_some(event),
        }
        let is_new = stream.position > self.printed;
        self.printed = self.printed.max(stream.position);
        is_new.then_some(event)
    }

    pub fn end(&mut self, at: usize) {
        self.streams[at] = Stream { has_ended: true, ..Stream::default() };
    }

    pub fn has_ended(&self) -> bool {
        self.streams.iter().all(|stream| stream.has_ended)
    }

    pub fn knows_leader(&self) -> bool {
        self.streams.iter().any(Stream::knows_leader)
    }

    /// Follows another node if the current one stays without a leader. Returns that node's position and role.
    pub fn review(&mut self) -> Option<(usize, WatchEvent)> {
        let is_leaderless = !self.streams[self.followed].knows_leader();
        let was_leaderless = std::mem::replace(&mut self.was_leaderless, is_leaderless);
        if !is_leaderless || !was_leaderless {
            return None;
        }
        self.followed = self.streams.iter().position(Stream::knows_leader)?;
        Some((self.followed, self.streams[self.followed].role.clone()?))
    }
}

#[cfg(test)]
mod tests {
    use super::{Merge, WatchEvent};

    #[test]
    fn each_new_event_is_printed_once_even_if_its_node_dies_within_a_block() {
        let block = |height| WatchEvent::Block { height, hash: [0; 32], requests: 1 };
        let balance = |name: &str| WatchEvent::Balance { account: name.to_owned(), state: Vec::new(), height: 5 };
        let chain = [block(4), balance("old"), block(5), balance("a"), balance("b"), block(6)];
        let mut merge = Merge::new(2, 0, 4);
        let mut printed: Vec<_> = chain[2..4].iter().filter_map(|event| merge.accept(0, event.clone())).collect();
        merge.end(0);
        assert!(!merge.has_ended());
        printed.extend(chain.iter().filter_map(|event| merge.accept(1, event.clone())));
        assert_eq!(printed, chain[2..]);
        assert_eq!([5, 7, 9].map(|height| merge.gap_before(&block(height))), [None, None, Some(7..=8)]);
    }
}
