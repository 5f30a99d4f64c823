//! The Noise KK handshake that gives a session its keys.

use std::fmt;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha20Rng;
use snow::params::{CipherChoice, DHChoice, HashChoice, NoiseParams};
use snow::resolvers::{CryptoResolver, DefaultResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use snow::{Builder, HandshakeState};

/// Start of the Noise prologue. The cluster id, both member numbers and the session id follow.
///
/// The number is `raftbank_wire::PROTOCOL_VERSION`. Relays already refuse nodes of another version, but they are not
/// trusted, so such nodes must also be unable to agree on keys.
const PROLOGUE: &[u8] = b"raftbank channel 2";
const PATTERN: &str = "Noise_KK_25519_AESGCM_SHA256";

pub(crate) const INITIATION: u8 = 1;
pub(crate) const RESPONSE: u8 = 2;
/// Longer than any handshake message.
pub(crate) const HANDSHAKE_BYTES: usize = 128;

/// Derives the X25519 public key from a private key.
pub fn public(private: &[u8; 32]) -> [u8; 32] {
    let mut dh = DefaultResolver.resolve_dh(&DHChoice::Curve25519).expect("the default resolver has Curve25519");
    dh.set(private);
    dh.pubkey().try_into().expect("an X25519 key has 32 bytes")
}

/// A node's identity towards its peers.
#[derive(Clone)]
pub struct Identity {
    /// The cluster id: the hash of block 0, unless `--refound` has replaced it.
    pub cluster: [u8; 32],
    /// The node's number.
    pub id: u16,
    /// Its X25519 private keys: the one its peers know, and possibly its predecessor or successor.
    pub keys: Vec<[u8; 32]>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({})", self.id)
    }
}

/// Encodes the next handshake message as a frame.
pub(crate) fn handshake_frame(kind: u8, session: u32, handshake: &mut HandshakeState) -> Vec<u8> {
    let mut message = [0; HANDSHAKE_BYTES];
    let length = handshake.write_message(&[], &mut message).expect("there is room, and it is this side's turn");
    [&[kind][..], &session.to_be_bytes(), &message[..length]].concat()
}

/// Builds this node's side of the handshake for a session.
pub(crate) fn handshake(
    own: &Identity,
    key: &[u8; 32],
    (initiator, responder, session): (u16, u16, u32),
    peer: &[u8; 32],
    random: &mut ChaCha20Rng,
) -> HandshakeState {
    let prologue =
        [PROLOGUE, &own.cluster, &initiator.to_be_bytes(), &responder.to_be_bytes(), &session.to_be_bytes()].concat();
    let pattern: NoiseParams = PATTERN.parse().expect("a pattern of the Noise protocol");
    let builder = Builder::with_resolver(pattern, Box::new(Seeded(ChaCha20Rng::from_rng(random))));
    let builder = builder.prologue(&prologue).and_then(|builder| builder.local_private_key(key));
    let builder = builder.and_then(|builder| builder.remote_public_key(peer)).expect("each is set once");
    let handshake = if own.id == initiator { builder.build_initiator() } else { builder.build_responder() };
    handshake.expect("both keys are there")
}

/// The default algorithms with a seeded RNG, so that simulations are reproducible.
struct Seeded(ChaCha20Rng);

impl CryptoResolver for Seeded {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(SeededRandom(self.0.clone())))
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        DefaultResolver.resolve_dh(choice)
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        DefaultResolver.resolve_hash(choice)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        DefaultResolver.resolve_cipher(choice)
    }
}

struct SeededRandom(ChaCha20Rng);

impl Random for SeededRandom {
    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), snow::Error> {
        self.0.fill_bytes(bytes);
        Ok(())
    }
}
