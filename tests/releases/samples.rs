//! Prints one JSON line per sample message, covering every enum variant of a release's socket, peer and relay protocols.
//!
//! `record` saves the output among a release's fixtures. Values are made by a serde `Deserializer` that invents its input.
//! That reaches private types too, and needs no list of variants that could fall behind.

use std::collections::BTreeSet;

use raftbank_api::{NodeReply, NodeRequest, RelayReply, RelayRequest};
use raftbank_channel::{Channels, Identity, public};
use raftbank_codec::encode;
use raftbank_node::message::Envelope;
use raftbank_wire::admission::{Answer, Hello};
use raftbank_wire::control::Control;
use serde::de::value::{Error, U32Deserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, EnumAccess, SeqAccess, VariantAccess, Visitor};
use serde::{Deserializer, Serialize};
use serde_json::json;

/// Enough to reach the most deeply nested variant; `sample` fails if it is not.
const ATTEMPTS: u64 = 20_000;

/// An enum, identified by its variant names because type names repeat across crates, and one variant's index.
type Variant = (&'static [&'static str], usize);

fn main() {
    let mut covered = BTreeSet::new();
    // Requests and replies come first, so that `Envelope` does not repeat each of them.
    sample::<NodeRequest>("NodeRequest", &mut covered);
    sample::<NodeReply>("NodeReply", &mut covered);
    sample::<Envelope>("Envelope", &mut covered);
    sample::<RelayRequest>("RelayRequest", &mut covered);
    sample::<RelayReply>("RelayReply", &mut covered);
    sample::<Hello>("Hello", &mut covered);
    sample::<Answer>("Answer", &mut covered);
    control_frames();
    sealed_frames();
}

/// Prints each generated value that contains a variant not seen before.
fn sample<T: Serialize + DeserializeOwned>(name: &str, covered: &mut BTreeSet<Variant>) {
    for seed in 0..ATTEMPTS {
        let mut generator = Generator::new(seed);
        let Ok(value) = T::deserialize(&mut generator) else { continue };
        if !generator.chosen.is_subset(covered) {
            covered.extend(generator.chosen);
            println!("{}", json!({"type": name, "value": value, "hex": hex(&encode(&value))}));
        }
    }
    for (names, _) in covered.iter() {
        assert!((0..names.len()).all(|index| covered.contains(&(*names, index))), "{name}: missed one of {names:?}");
    }
}

/// Control frames have a hand-written encoding and no serde form, so their `Debug` output stands for the value.
fn control_frames() {
    fn any<T: DeserializeOwned>() -> T {
        T::deserialize(&mut Generator::new(0)).expect("plain data")
    }
    let controls = [
        Control::Ping,
        Control::Pong,
        Control::LinkUp(258),
        Control::LinkDown(259),
        Control::Members(any()),
        Control::Faults(any()),
        Control::Elsewhere(any()),
        Control::Software(any()),
        Control::Known(any()),
        Control::Request(260, any()),
        Control::Reply(261, any()),
        Control::Incumbent(Some(262)),
        Control::Fenced(any()),
    ];
    assert!(Control::is_newer(&[controls.len() as u8]), "a kind of control frame has no sample");
    for control in controls {
        let bytes = control.frame().into_bytes();
        println!("{}", json!({"type": "Control", "value": format!("{control:?}"), "hex": hex(&bytes)}));
    }
}

/// A Noise handshake between two nodes and the first sealed frame. Fixed seeds make the exchange replayable.
fn sealed_frames() {
    let [mut first, mut second] = [(1, 2), (2, 1)].map(|(id, peer): (u8, u8)| {
        let identity = Identity { cluster: [9; 32], id: id.into(), keys: vec![[id; 32]] };
        let mut channels = Channels::new(identity, [id; 32], 100);
        channels.set_peers([(peer.into(), public(&[peer; 32]))], 0);
        channels
    });
    let (_, question) = first.tick(0).remove(0);
    let answer = second.open(1, &question, 0).expect("a question").reply.expect("an answer");
    first.open(2, &answer, 0).expect("an answer");
    let sealed = first.seal(2, b"payload").expect("a session");
    for (step, frame) in [("question", question), ("answer", answer), ("sealed", sealed)] {
        println!("{}", json!({"type": "Channel", "value": step, "hex": hex(&frame)}));
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Picks variants at random and numbers the scalars consecutively, so that swapping two fields changes the value.
struct Generator {
    random: u64,
    counter: u8,
    flag: bool,
    chosen: BTreeSet<Variant>,
}

impl Generator {
    fn new(seed: u64) -> Self {
        Self { random: seed, counter: 0, flag: false, chosen: BTreeSet::new() }
    }

    /// A linear congruential generator, because the API of `rand` differs between releases.
    fn pick(&mut self, count: u32) -> u32 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) as u32 % count
    }

    /// 1 to 127, which fits every integer type.
    fn next(&mut self) -> u8 {
        self.counter = self.counter % 127 + 1;
        self.counter
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            visitor.visit_u8(self.next())
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Generator {
    type Error = Error;

    numbers!(deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128 deserialize_f32 deserialize_f64);
    numbers!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128);
    serde::forward_to_deserialize_any!(char map identifier ignored_any unit unit_struct);

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        panic!("a message uses a serde type that the generator does not support")
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.flag = !self.flag;
        visitor.visit_bool(self.flag)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(format!("s{}", self.next()))
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_byte_buf(vec![self.next(), self.next()])
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(1, visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(Elements(self, length))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let index = self.pick(variants.len() as u32);
        self.chosen.insert((variants, index as usize));
        visitor.visit_enum(Choice(self, index))
    }
}

/// A sequence with this many elements left.
struct Elements<'a>(&'a mut Generator, usize);

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.1.checked_sub(1) else { return Ok(None) };
        self.1 = left;
        seed.deserialize(&mut *self.0).map(Some)
    }
}

/// The variant with this index.
struct Choice<'a>(&'a mut Generator, u32);

impl<'de> EnumAccess<'de> for Choice<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(U32Deserializer::new(self.1))?, self))
    }
}

impl<'de> VariantAccess<'de> for Choice<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.0)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.0.deserialize_tuple(fields.len(), visitor)
    }
}
