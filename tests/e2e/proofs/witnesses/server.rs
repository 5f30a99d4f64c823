//! A small C2SP tlog-witness on loopback, which can misbehave on demand.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use raftbank_proofs::{Checkpoint, ConsistencyProof, Head, KeyKind, SignerKey, VerifierKey};

#[derive(Clone, Copy, Debug, Default)]
pub enum Behaviour {
    #[default]
    Honest,
    /// Reads the request and never responds.
    Silent,
    /// Closes the connection.
    Dead,
    /// Cosigns another checkpoint.
    Lying,
    /// Sends a body that never ends.
    Endless,
    /// Asks for a pause of an hour.
    Throttling,
}

#[derive(Default)]
pub struct State {
    pub behaviour: Behaviour,
    /// The registered submission key.
    pub log: Option<VerifierKey>,
    pub newest: Option<Head>,
    pub requests: usize,
}

pub struct Witness {
    pub key: VerifierKey,
    pub address: SocketAddr,
    pub state: Arc<Mutex<State>>,
}

impl Witness {
    pub fn start(number: u8) -> Self {
        let key = SignerKey::new(&format!("witness.example/w{number}"), KeyKind::Witness, &[number; 32]).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let witness = Self { key: key.verifier(), address: listener.local_addr().unwrap(), state: Arc::default() };
        let state = Arc::clone(&witness.state);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                drop(serve(&stream, &key, &state));
            }
        });
        witness
    }

    pub fn behave(&self, behaviour: Behaviour) {
        self.state.lock().unwrap().behaviour = behaviour;
    }
}

fn serve(mut stream: &TcpStream, key: &SignerKey, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let Some(length) = head.iter().find_map(|line| line.strip_prefix("content-length: ")) else { return Ok(()) };
    assert_eq!(head[0], "POST /prefix/add-checkpoint HTTP/1.1");
    let mut body = vec![0; length.parse().unwrap()];
    reader.read_exact(&mut body)?;
    let behaviour = state.lock().unwrap().behaviour;
    match behaviour {
        Behaviour::Dead => Ok(()),
        Behaviour::Silent => reader.read_to_end(&mut body).map(drop),
        Behaviour::Throttling => stream.write_all(b"HTTP/1.1 429 -\r\nretry-after: 3600\r\n\r\n"),
        Behaviour::Endless => {
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
            io::copy(&mut io::repeat(b'a'), &mut stream).map(drop)
        }
        Behaviour::Honest | Behaviour::Lying => {
            let request = ConsistencyProof::parse(&String::from_utf8(body).unwrap()).unwrap();
            let (status, text) = add_checkpoint(&request, key, &mut state.lock().unwrap());
            write!(stream, "HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{text}", text.len())
        }
    }
}

fn add_checkpoint(request: &ConsistencyProof, key: &SignerKey, state: &mut State) -> (u16, String) {
    let Checkpoint { head, signatures } = &request.new;
    state.requests += 1;
    let Some(log) = state.log.as_ref().filter(|log| head.text().starts_with(log.name())) else {
        return (404, "unknown log".to_owned());
    };
    if !signatures.iter().any(|line| line.id == log.id() && log.verify(&head.text(), &line.signature)) {
        return (403, "invalid signature".to_owned());
    }
    let size = state.newest.as_ref().map_or(0, |newest| newest.size);
    if request.old_size != size {
        return (409, format!("{size}\n"));
    }
    if state.newest.as_ref().is_some_and(|newest| request.check(newest, None).is_err()) {
        return (422, "bad consistency proof".to_owned());
    }
    state.newest = Some(head.clone());
    let offset = u64::from(matches!(state.behaviour, Behaviour::Lying));
    let mut cosigned = Checkpoint::new(Head { size: head.size + offset, ..head.clone() });
    cosigned.sign(key, 1_700_000_000);
    // The first line is as long as a post-quantum cosignature.
    (200, format!("\u{2014} {} {}\n{}\n", key.verifier().name(), "A".repeat(3_244), cosigned.signatures[0]))
}
