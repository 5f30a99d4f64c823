//! Tells a proof that was damaged in transit from one that was altered. It only words a failure, and accepts nothing.

/// The words that begin a line with a field.
const LABELS: [&str; 12] = [
    "raftbank",
    "request-leaf",
    "account",
    "id",
    "date",
    "index",
    "block",
    "salt",
    "key",
    "balance",
    "overdraft",
    "other",
];
/// The length of the shortest signature in base64.
const SIGNATURE_CHARS_MIN: usize = 92;

/// Whether a normalised text is laid out as a receipt or balance proof. It is not if its lines were wrapped, quoted, cut
/// off or decoded wrongly, or if other text surrounds it.
pub fn has_proof_layout(text: &str) -> bool {
    let sections: Vec<_> = text.split("\n\n").collect();
    let [claim, path, head, signatures] = sections[..] else { return false };
    let mut lines = [claim, path, head].into_iter().flat_map(str::lines);
    claim.starts_with("raftbank ") && lines.all(is_field) && signatures.lines().all(is_signature)
}

fn is_field(line: &str) -> bool {
    match line.split_once(' ') {
        Some(("request" | "movement", object)) => object.ends_with('}'),
        Some((label, _)) => LABELS.contains(&label),
        None => {
            let is_hash = line.len() == 44 && line.ends_with('=');
            let is_number = line.bytes().all(|byte| byte.is_ascii_digit());
            is_hash || is_number || line.starts_with("raftbank/") || line.starts_with("c2sp.org/")
        }
    }
}

fn is_signature(line: &str) -> bool {
    matches!(line.split(' ').collect::<Vec<_>>()[..], ["\u{2014}", _, data] if data.len() >= SIGNATURE_CHARS_MIN)
}
