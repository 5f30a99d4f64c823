//! For tests and fuzz targets only: interprets bytes as a sequence of member and operator actions, and checks the
//! relay's invariants after each step.

use std::sync::Arc;
use std::time::{Duration, Instant};

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayCounters, RelayRequest};
use raftbank_wire::admission::{ClusterInfo, Hello, Roster, RosterEntry};
use raftbank_wire::control::{self, Control};
use raftbank_wire::queue::Queue;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use crate::admission::Admission;
use crate::router::{QUEUE_BYTES_MAX, QUEUE_MESSAGES_MAX, Router};

/// Maximum number of steps in a program.
const STEPS_MAX: usize = 400;

/// The unread part of a program. Reads past the end return zeros.
struct Program<'a>(&'a [u8]);

impl Program<'_> {
    fn byte(&mut self) -> u8 {
        let Some((first, rest)) = self.0.split_first() else { return 0 };
        self.0 = rest;
        *first
    }

    fn short(&mut self) -> u32 {
        u32::from(self.byte()) << 8 | u32::from(self.byte())
    }

    fn chunk(&mut self) -> Vec<u8> {
        let length = usize::from(self.byte()).min(self.0.len());
        let (chunk, rest) = self.0.split_at(length);
        self.0 = rest;
        chunk.to_vec()
    }

    fn text(&mut self) -> String {
        String::from_utf8_lossy(&self.chunk()).into_owned()
    }

    /// Returns a string that is usually a member's name.
    fn name(&mut self) -> String {
        match self.byte() % 5 {
            number @ 0..4 => format!("n{}", number + 1),
            _ => self.text(),
        }
    }

    fn until(&mut self) -> Option<u64> {
        match self.byte() {
            0..128 => None,
            255 => Some(u64::MAX - u64::from(self.byte())),
            ms => Some(u64::from(ms) - 128),
        }
    }
}

struct World {
    router: Router,
    admission: Admission,
    /// The members' names; member `n` is at index `n - 1`.
    members: Vec<String>,
    sessions: Vec<Option<(u64, Arc<Queue>)>>,
    now: Instant,
    routed: u64,
}

/// Runs a program.
///
/// # Panics
/// If an invariant is violated.
pub fn run(program: &[u8]) {
    let mut program = Program(program);
    let count = 1 + usize::from(program.byte() % 4);
    let members: Vec<String> = (1..=count).map(|number| format!("n{number}")).collect();
    let mut router = Router::new(false).expect("random numbers");
    router.set_members(&roster(1, count));
    router.open();
    router.rng = ChaCha8Rng::seed_from_u64(program.byte().into());
    let mut world = World {
        router,
        admission: Admission::default(),
        sessions: vec![None; count],
        members,
        now: Instant::now(),
        routed: 0,
    };
    for _ in 0..STEPS_MAX {
        if program.0.is_empty() {
            break;
        }
        world.step(&mut program);
        world.check();
    }
    // Every delay ends eventually.
    world.now += Duration::from_secs(3_600);
    world.router.advance(world.now);
    assert_eq!(world.router.counters().delayed_now, 0);
    world.check();
}

/// Returns a list of `count` members whose keys are derived from their numbers.
fn roster(version: u64, count: usize) -> Roster {
    let member = |number: u16| RosterEntry {
        number,
        name: format!("n{number}"),
        key: [u8::try_from(number).unwrap_or(0); 32],
        votes: true,
    };
    Roster { version, members: (1..=u16::try_from(count).unwrap_or(0)).map(member).collect() }
}

impl World {
    fn step(&mut self, program: &mut Program<'_>) {
        let member = 1 + u16::from(program.byte()) % (self.members.len() as u16 + 1);
        match program.byte() % 10 {
            0 => self.connect(member),
            1 => self.disconnect(member, program.byte()),
            2..5 => self.route(member, (program.byte() % 6).into(), program.chunk()),
            5 => self.now += Duration::from_millis(program.short().into()),
            6 => self.partition(&partition_command(program)),
            7 => self.link(&link_command(program)),
            8 => match raftbank_wire::fuzzing::decode_request::<RelayRequest>(&program.chunk()) {
                Some(RelayRequest::Partition(command)) => self.partition(&command),
                Some(RelayRequest::Link(command)) => self.link(&command),
                _ => match Control::parse(&[&[5][..], &program.chunk()].concat()) {
                    // Another relay may send any fault set.
                    Some(Control::Faults(faults)) => self.router.import_faults(faults, self.now),
                    _ => self.router.advance(self.now),
                },
            },
            _ => self.greet(program),
        }
    }

    fn connect(&mut self, member: u16) {
        let Some(slot) = self.sessions.get_mut(usize::from(member) - 1) else { return };
        let (session, queue) = self.router.connect(member, "test/1".to_owned());
        assert!(slot.as_ref().is_none_or(|(old, _)| *old < session), "session numbers are never reused");
        if let Some((_, old)) = slot.replace((session, queue)) {
            assert!(old.is_closed());
        }
    }

    fn disconnect(&mut self, member: u16, other: u8) {
        let Some(slot) = self.sessions.get_mut(usize::from(member) - 1) else { return };
        let Some((session, queue)) = slot.clone() else {
            return assert!(!self.router.disconnect(member, other.into()));
        };
        let wrong = u64::from(other);
        if wrong != session {
            assert!(!self.router.disconnect(member, wrong), "another session cannot be ended");
        } else {
            assert!(self.router.disconnect(member, session));
            assert!(queue.is_closed());
            assert!(queue.is_empty());
            *slot = None;
        }
    }

    fn route(&mut self, from: u16, to: u16, payload: Vec<u8>) {
        // Only connected members send messages.
        if self.sessions.get(usize::from(from) - 1).is_some_and(Option::is_some) {
            self.routed += 1;
            self.router.route(self.now, from, to, payload);
        }
    }

    fn partition(&mut self, command: &PartitionCommand) {
        let before = self.shown();
        match self.router.partition(command, self.now) {
            Ok(PartitionReply { groups, .. }) => {
                let mut named = groups.concat();
                named.sort();
                assert_eq!(named, self.members, "every member is in one group");
                assert!(groups.iter().all(|group| !group.is_empty()));
            }
            Err(error) => {
                assert!(!error.0.is_empty());
                assert_eq!(self.shown(), before, "a refused command changes nothing");
            }
        }
    }

    fn link(&mut self, command: &LinkCommand) {
        let before = self.shown();
        match self.router.link_faults(command, self.now) {
            Ok(link) => {
                assert!((0.0..=100.0).contains(&link.loss_percent));
                assert!(link.delay_ms.0 <= link.delay_ms.1);
                assert!(link.cuts.len() <= self.members.len() * (self.members.len() - 1));
            }
            Err(error) => {
                assert!(!error.0.is_empty());
                assert_eq!(self.shown(), before, "a refused command changes nothing");
            }
        }
    }

    fn greet(&mut self, program: &mut Program<'_>) {
        let number = u16::from(program.byte() % 6);
        let key = [program.byte() % 6; 32];
        let hello = Hello {
            fenced: None,
            cluster_id: [program.byte() % 2; 32],
            number,
            node: program.name(),
            incarnation: 1,
            software: program.text(),
            roster: roster((program.byte() % 4).into(), usize::from(program.byte() % 6)),
            faults: raftbank_wire::faults::Faults { version: (program.byte() % 4).into(), set: Vec::new() },
        };
        let before = self.admission.cluster().cloned();
        match self.admission.check(&hello, &key) {
            Ok(member) => {
                assert_eq!((member.number, member.key), (number, key));
                assert!(before.as_ref().is_none_or(|cluster| cluster.cluster_id == hello.cluster_id));
                self.admission.report_hello(number, &hello);
            }
            // The message is logged.
            Err(refusal) => assert!(!refusal.message.chars().any(char::is_control), "{:?}", refusal.message),
        }
        if program.byte() == 0 {
            self.admission.forget(number);
        }
        let now = self.admission.cluster();
        let was = before.as_ref();
        assert!(
            was.is_none() || now.is_some() && (now == was || now.map(version) > was.map(version)),
            "the version of the member list only increases"
        );
    }

    /// Returns the faults as operators see them.
    fn shown(&mut self) -> (Option<Vec<Vec<String>>>, Option<LinkReply>) {
        let partition = self.router.partition(&PartitionCommand::Show, self.now);
        let link = self.router.link_faults(&LinkCommand::Show, self.now);
        (partition.ok().map(|partition| partition.groups), link.ok())
    }

    fn check(&mut self) {
        // Expire faults before checking.
        self.router.advance(self.now);
        assert!(self.router.next_deadline().is_none_or(|due| due > self.now));
        let RelayCounters {
            forwarded,
            forwarded_bytes: _,
            delayed_now,
            dropped_partition,
            dropped_cut,
            dropped_loss,
            dropped_overflow,
            dropped_absent,
        } = self.router.counters();
        let dropped = dropped_partition + dropped_cut + dropped_loss + dropped_overflow + dropped_absent;
        assert_eq!(forwarded + delayed_now + dropped, self.routed, "every message is counted exactly once");

        let (Some(groups), Some(link)) = self.shown() else { panic!("queries never fail") };
        let name = |number: u16| self.members.get(usize::from(number) - 1).cloned().unwrap_or_default();
        let apart = |from: u16, to: u16| {
            let together = groups.iter().any(|group| group.contains(&name(from)) && group.contains(&name(to)));
            !together || link.cuts.iter().any(|cut| cut.from == name(from) && cut.to == name(to))
        };
        for (to, session) in (1_u16..).zip(&self.sessions) {
            assert_eq!(self.router.session(to), session.as_ref().map(|(number, _)| *number));
            let Some((_, queue)) = session else { continue };
            assert!(queue.len() <= QUEUE_MESSAGES_MAX + 300, "{} frames are queued", queue.len());
            let mut bytes = 0;
            queue.retain(|frame| {
                bytes += frame.wire_bytes();
                let from = frame.tag();
                if from != control::TAG {
                    assert!(usize::from(from) <= self.members.len(), "from {from} to {to}");
                    assert!(from != to, "from {from} to {to}");
                    assert!(!apart(from, to), "no blocked message is queued");
                }
                true
            });
            assert!(bytes <= QUEUE_BYTES_MAX + 4_096);
        }
    }
}

fn version(cluster: &ClusterInfo) -> u64 {
    cluster.roster.version
}

fn partition_command(program: &mut Program<'_>) -> PartitionCommand {
    match program.byte() % 6 {
        0 => PartitionCommand::Show,
        1 => PartitionCommand::Heal,
        2 => PartitionCommand::Set { groups: program.text(), for_ms: program.until() },
        shape => {
            // Groups that name every member, so that most commands are valid.
            let separators = program.byte();
            let mut groups = String::new();
            for number in 1..shape {
                groups += &format!("n{number}");
                groups.push(if separators >> number & 1 == 0 { ',' } else { '/' });
            }
            groups += &format!("n{shape}");
            PartitionCommand::Set { groups, for_ms: program.until() }
        }
    }
}

fn link_command(program: &mut Program<'_>) -> LinkCommand {
    match program.byte() % 7 {
        0 => LinkCommand::Show,
        1 | 2 => LinkCommand::Cut {
            a: program.name(),
            b: program.name(),
            one_way: program.byte() & 1 == 0,
            for_ms: program.until(),
        },
        3 => LinkCommand::Restore { a: program.name(), b: program.name() },
        4 => {
            let min_ms = program.short() % 700;
            let max_ms = program.short();
            LinkCommand::Delay { min_ms, max_ms, for_ms: program.until() }
        }
        5 => {
            let percent = match program.byte() {
                255 => f64::NAN,
                254 => f64::INFINITY,
                253 => -0.0,
                252 => f64::MIN_POSITIVE,
                byte => f64::from(byte) - 50.0,
            };
            LinkCommand::Loss { percent, for_ms: program.until() }
        }
        _ => LinkCommand::Clear,
    }
}
