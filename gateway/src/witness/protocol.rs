//! `add-checkpoint`: gets one witness to cosign one head.

use axum::http::StatusCode;
use raftbank_client::NodeClient;
use raftbank_os::time::now;
use raftbank_proofs::{Checkpoint, ConsistencyProof, Head, SignatureLine, VerifierKey};

use super::setup::{Setup, Witness};
use super::transport::Transport;

/// Requests per submission. The first may only learn the witness's size, and other gateways may change it meanwhile.
const ATTEMPTS_MAX: usize = 4;
/// How far a witness's clock may be ahead, in seconds.
const CLOCK_AHEAD_S_MAX: u64 = 3_600;
/// How much of a witness's error text is logged, in characters.
const QUOTED_CHARS_MAX: usize = 200;

/// Why a witness has not cosigned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotCosigned {
    /// The witness says that it has cosigned a history which this chain does not extend.
    #[error("{0}")]
    Inconsistent(String),
    /// Another gateway has submitted a newer checkpoint.
    #[error("it has cosigned a newer checkpoint")]
    Overtaken,
    #[error("{0}")]
    Failed(String),
}

/// Submits a head whose quorum was verified. `known` is the size that the witness is believed to have; it is updated.
pub async fn add_checkpoint(
    setup: &Setup,
    witness: &Witness,
    transport: &mut Transport,
    client: &NodeClient,
    head: &Head,
    known: &mut u64,
) -> Result<SignatureLine, NotCosigned> {
    let mut new = Checkpoint::new(head.clone());
    new.sign(&setup.submission_key, 0);
    for _ in 0..ATTEMPTS_MAX {
        // Only the witness's own word shows that it is ahead, so ask again.
        let old_size = if *known > head.size { 0 } else { *known };
        let hashes = if old_size == 0 || old_size == head.size {
            Vec::new()
        } else {
            let hashes = client.consistency(old_size, head.size).await;
            hashes.map_err(|error| failed(format!("no node gives a consistency proof: {}", error.message)))?
        };
        let body = ConsistencyProof { old_size, hashes, new: new.clone() }.to_string();
        let (status, text) = transport.post(body).await.map_err(failed)?;
        let size = text.trim_end().parse::<u64>().ok().filter(|size| *size != old_size);
        match (status, size) {
            (StatusCode::OK, _) => {
                *known = head.size;
                return cosignature(&witness.key, head, &text, now().as_secs());
            }
            (StatusCode::CONFLICT, Some(size)) if size > head.size => {
                let why = ahead(client, size).await;
                if why == NotCosigned::Overtaken {
                    *known = size;
                }
                return Err(why);
            }
            (StatusCode::CONFLICT, Some(size)) => *known = size,
            _ => return Err(refusal(status, &text, old_size, head.size)),
        }
    }
    Err(failed("it keeps reporting different sizes"))
}

/// The witness has cosigned more blocks than were submitted. That is harmless if they exist.
async fn ahead(client: &NodeClient, size: u64) -> NotCosigned {
    match client.newest_height().await {
        Ok(height) if size - 1 <= height => NotCosigned::Overtaken,
        Ok(height) => {
            NotCosigned::Inconsistent(format!("it has cosigned {size} blocks, but the chain has only {}", height + 1))
        }
        Err(error) => failed(format!("it has cosigned {size} blocks, which no quorum confirms: {}", error.message)),
    }
}

fn refusal(status: StatusCode, text: &str, old_size: u64, size: u64) -> NotCosigned {
    let quoted: String = text.trim().chars().take(QUOTED_CHARS_MAX).collect();
    let said = format!("HTTP {}: {quoted:?}", status.as_u16());
    match status {
        StatusCode::UNPROCESSABLE_ENTITY => {
            NotCosigned::Inconsistent(format!("the chain does not extend the {old_size} blocks it cosigned ({said})"))
        }
        StatusCode::CONFLICT if old_size == size => {
            NotCosigned::Inconsistent(format!("it has cosigned another root for {size} blocks ({said})"))
        }
        StatusCode::NOT_FOUND => failed(format!("the URL is wrong, or the origin is not registered there ({said})")),
        StatusCode::FORBIDDEN => failed(format!("the submission key is not registered there ({said})")),
        StatusCode::TOO_MANY_REQUESTS => failed(format!("its quota is exceeded; raise witness.pause_min_ms ({said})")),
        _ => failed(said),
    }
}

/// The witness's valid cosignature in a response. Other lines, such as those of post-quantum keys, are dropped.
fn cosignature(key: &VerifierKey, head: &Head, response: &str, now_s: u64) -> Result<SignatureLine, NotCosigned> {
    let note = head.text();
    let parse = |line| Checkpoint::parse(&format!("{note}\n{line}\n")).ok()?.signatures.pop();
    let line = response.lines().filter_map(parse).find(|line| line.name == key.name() && line.id == key.id());
    let line = line.ok_or_else(|| failed("its response has no cosignature by the key in witness.keys"))?;
    match line.signature.first_chunk().map(|time| u64::from_be_bytes(*time)) {
        _ if !key.verify(&note, &line.signature) => Err(failed("its cosignature is invalid")),
        Some(time_s) if time_s <= now_s + CLOCK_AHEAD_S_MAX => Ok(line),
        _ => Err(failed("its cosignature is dated in the future")),
    }
}

fn failed(why: impl ToString) -> NotCosigned {
    NotCosigned::Failed(why.to_string())
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_client::ledger::Hash;
    use raftbank_proofs::{KeyKind, SignerKey};

    use super::*;

    #[test]
    fn only_a_valid_cosignature_of_the_expected_key_is_kept() {
        let head = |size| Head { cluster_id: Hash::ZERO, size, root: Hash::ZERO };
        let key = |seed| SignerKey::new("w", KeyKind::Witness, &[seed; 32]).unwrap();
        let line = |seed, size, time_s| {
            let mut checkpoint = Checkpoint::new(head(size));
            checkpoint.sign(&key(seed), time_s);
            format!("{}\n", checkpoint.signatures[0])
        };
        let read = |response: &str| cosignature(&key(1).verifier(), &head(5), response, 1_000);
        let response = format!("junk\n\u{2014} w {}\n{}{}", "A".repeat(3_244), line(2, 5, 9), line(1, 5, 9));
        assert_eq!(format!("{}\n", read(&response).unwrap()), line(1, 5, 9));
        for (response, why) in [
            (String::new(), "no cosignature"),
            (line(2, 5, 9), "no cosignature"),
            (line(1, 4, 9), "invalid"),
            (line(1, 5, u64::MAX), "future"),
        ] {
            assert!(read(&response).unwrap_err().to_string().contains(why), "{response}");
        }
    }

    #[test]
    fn only_a_contradiction_counts_as_inconsistent() {
        for (status, old_size, expected) in [(422, 3, true), (409, 5, true), (409, 3, false), (403, 5, false)] {
            let refusal = refusal(StatusCode::from_u16(status).unwrap(), &"a\n".repeat(9_000), old_size, 5);
            assert_eq!(matches!(refusal, NotCosigned::Inconsistent(_)), expected, "{refusal}");
            assert!(refusal.to_string().len() < 500);
            assert!(!refusal.to_string().contains('\n'));
        }
    }
}
