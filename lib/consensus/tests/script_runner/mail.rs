//! The messages in flight, in send order, and the commands that act on them. All take the same filter, `from=n1 to=n2
//! kind=append`, optionally limited to the first matches (`count=2`) or to one (`pick=2`).

use std::error::Error;

use raftbank_consensus::{Input, Message};

use super::Name;
use super::wire;
use super::world::{World, id};

/// A message between two nodes.
#[derive(Clone)]
pub struct Envelope {
    pub from: Name,
    pub to: Name,
    pub message: Message,
}

/// A selection of messages.
pub struct Filter {
    from: Option<Name>,
    to: Option<Name>,
    kind: Option<String>,
    count: Option<usize>,
    pick: Option<usize>,
}

impl Filter {
    pub fn parse(arguments: &mut goldenscript::ArgumentConsumer<'_>) -> Result<Self, Box<dyn Error>> {
        let mut key = |key: &str| arguments.take_key(key).map(str::to_owned);
        Ok(Self {
            from: key("from").map(|text| text.parse()).transpose()?,
            to: key("to").map(|text| text.parse()).transpose()?,
            kind: key("kind"),
            count: key("count").map(|text| text.parse()).transpose()?,
            pick: key("pick").map(|text| text.parse()).transpose()?,
        })
    }

    fn fits(&self, envelope: &Envelope) -> bool {
        self.from.is_none_or(|from| from == envelope.from)
            && self.to.is_none_or(|to| to == envelope.to)
            && self.kind.as_ref().is_none_or(|kind| kind == envelope.message.kind())
    }

    /// Removes the matches from `envelopes`. No match is an error in the script.
    fn take(&self, envelopes: &mut Vec<Envelope>) -> Result<Vec<Envelope>, Box<dyn Error>> {
        let mut seen = 0;
        let (taken, left): (Vec<_>, Vec<_>) = std::mem::take(envelopes).into_iter().partition(|envelope| {
            let fits = self.fits(envelope);
            seen += usize::from(fits);
            fits && self.count.is_none_or(|count| seen <= count) && self.pick.is_none_or(|pick| seen == pick)
        });
        *envelopes = left;
        if taken.is_empty() { Err("no such message".into()) } else { Ok(taken) }
    }
}

impl World {
    pub fn mail_command(&mut self, command: &str, filter: &Filter) -> Result<(), Box<dyn Error>> {
        match command {
            // Only the messages in flight now, not those that they cause.
            "deliver" => {
                for envelope in filter.take(&mut self.mail)? {
                    self.deliver(envelope)?;
                }
            }
            "drop" => {
                for envelope in filter.take(&mut self.mail)? {
                    self.print_envelope("lost", &envelope);
                }
            }
            // Holds them back until `release`.
            "hold" => {
                for envelope in filter.take(&mut self.mail)? {
                    self.print_envelope("held", &envelope);
                    self.held.push(envelope);
                }
            }
            // Holds back a duplicate.
            "copy" => {
                for envelope in filter.take(&mut self.mail.clone())? {
                    self.print_envelope("copied", &envelope);
                    self.held.push(envelope);
                }
            }
            // Puts them back at the end of the queue.
            "release" => {
                let envelopes = filter.take(&mut self.held)?;
                self.mail.extend(envelopes);
            }
            _ => return Err(format!("no such command: {command}").into()),
        }
        Ok(())
    }

    fn print_envelope(&mut self, what: &str, envelope: &Envelope) {
        let text = wire::message(&envelope.message);
        self.line(&format!("{what}: n{} -> n{} {text}", envelope.from.0 + 1, envelope.to.0 + 1));
    }

    /// Sends over a link that may be cut, to a node that may be down.
    pub fn send(&mut self, from: Name, to: Name, message: Message) {
        self.check_promise(from, &message);
        let lost = self.cut.contains(&(from, to)) || self.nodes[to.0].engine.is_none();
        let text = wire::message(&message);
        self.line(&format!("  -> n{} {text}{}", to.0 + 1, if lost { " (lost)" } else { "" }));
        if !lost {
            self.mail.push(Envelope { from, to, message });
        }
    }

    pub fn deliver(&mut self, envelope: Envelope) -> Result<(), Box<dyn Error>> {
        if self.nodes[envelope.to.0].engine.is_none() {
            self.print_envelope("lost", &envelope);
            return Ok(());
        }
        let head = format!("<- n{} {}", envelope.from.0 + 1, wire::message(&envelope.message));
        self.step(envelope.to, &head, Input::Receive { from: id(envelope.from), message: envelope.message })
    }

    /// Asserts that a message promises only what is durable, as an independent check of `gated`.
    fn check_promise(&self, from: Name, message: &Message) {
        let durable = &self.nodes[from.0].disk.durable;
        let term = message.term();
        match message.kind() {
            "vote" | "transfer-vote" => {
                assert!(durable.hard.term >= term, "a vote is asked for in a term that is not durable")
            }
            "vote-granted" => assert!(durable.hard.term >= term, "a vote is not durable"),
            _ => {}
        }
        if let Some(index) = message.acknowledged() {
            let end = durable.records.len() as u64;
            assert!(index <= end, "record {index} is not durable, the log ends at {end}");
            assert!(durable.hard.term >= term, "record {index} is not durable, the log ends at {end}");
        }
    }
}
