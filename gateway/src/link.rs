//! Links that open a proof in the verifier at `/check`. The proof is in the fragment, which no browser sends to a server.

use raftbank_client::bodies::{EntryBody, ReceiptBody};

/// Firefox follows no link above 1 MiB.
const BYTES_MAX: usize = 1_000_000;
/// The maximum size of a request that a link carries beside its receipt.
const REQUEST_BYTES_MAX: usize = 16 << 10;

/// The link to a proof.
#[derive(Debug)]
pub struct Link {
    /// From `/check` on.
    pub path: String,
    /// The verifier will ask for the request as a file.
    lacks_request: bool,
}

impl Link {
    /// The link to a balance proof.
    pub fn of_proof(proof: &str) -> Self {
        Self::new(&[("receipt", proof)], false)
    }

    /// The link to a receipt. It includes a request that the receipt has only the hash of, unless that is too long.
    pub fn of_receipt(body: &ReceiptBody) -> Self {
        let request = body.request_apart.then(|| request_line(&body.request));
        match request.filter(|line| line.len() < REQUEST_BYTES_MAX) {
            Some(request) => Self::new(&[("receipt", &body.receipt), ("request", &request)], false),
            None => Self::new(&[("receipt", &body.receipt)], body.request_apart),
        }
    }

    fn new(fields: &[(&str, &str)], lacks_request: bool) -> Self {
        let fragment = serde_urlencoded::to_string(fields).expect("pairs of strings");
        // Mail and chat apps take these for emphasis, and drop them.
        let fragment = fragment.replace('*', "%2A").replace('_', "%5F");
        Self { path: format!("/check#{fragment}"), lacks_request }
    }

    /// Whether a browser would refuse it.
    pub fn is_too_long(&self) -> bool {
        self.path.len() > BYTES_MAX
    }

    /// Its path, if that alone leads to a verdict.
    pub fn complete(self) -> Option<String> {
        (!self.is_too_long() && !self.lacks_request).then_some(self.path)
    }
}

/// The link that was meant, if a mail filter has encoded its `#`, which makes the fragment part of the path.
pub fn mended(path: &str) -> Option<String> {
    path.strip_prefix("/check%23").map(|fragment| format!("/check#{fragment}"))
}

/// A request as the verifiers read it: with its keys in the order in which they are hashed.
pub fn request_line(request: &EntryBody) -> String {
    serde_json::to_value(request).map(|value| format!("{value}\n")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::Link;

    #[test]
    fn link_has_no_marks_of_emphasis() {
        assert_eq!(Link::of_proof("*a* _b_ ~c~ `d`\n").path, "/check#receipt=%2Aa%2A+%5Fb%5F+%7Ec%7E+%60d%60%0A");
    }
}
