//! `transaction`: executes the steps of a JSON file atomically.

use std::path::{Path, PathBuf};

use clap::Args;
use raftbank_client::bodies::NewTransaction;
use raftbank_client::{ApiError, Built, Draft, Form, when};
use raftbank_proofs::{normalize, read_limit};

use crate::args::{DateArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::submit;

/// Room for 128 steps whose memos are all escapes, with generous indentation.
const FILE_BYTES_MAX: usize = 1 << 20;

/// `transaction`.
#[derive(Clone, Debug, Args)]
#[command(
    after_help = r#"The file is the body of POST /v1/transactions. Steps count from 0; `op` is transfer, draw, sweep, hold, adjust, post,
void, reverse or open.

  {"steps": [{"op": "post", "hold": "order-17", "amount": "100.00"},
             {"op": "transfer", "from": "seller", "to": "fees", "amount": "10.00"}],
   "metadata": {"order": "17"}}

  {"steps": [{"op": "open", "account": "promo:ada", "asset": "EUR"},
             {"op": "transfer", "from": "marketing", "to": "promo:ada", "amount": "5.00"},
             {"op": "draw", "from": ["promo:ada", "cash:ada"], "to": "shop", "amount": "30.00"}]}

Examples:
  bankctl transaction capture.json --id capture-17
  bankctl transaction - --dry-run < capture.json"#
)]
pub struct TransactionArgs {
    /// A JSON file with 1 to 128 steps (`-`: standard input).
    file: PathBuf,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn run(context: &mut Context, mut args: TransactionArgs) -> Result<(), Failure> {
    let NewTransaction { steps, date, metadata } = parse(&args.file, &files::raw(&args.file, FILE_BYTES_MAX)?)?;
    let date =
        date.as_deref().map(when::day).transpose().map_err(|why| Failure::usage("bad_date", format!("date: {why}")))?;
    if let Some((own, flag)) = date.zip(args.date.date).filter(|(own, flag)| own != flag) {
        return Err(Failure::usage("bad_date", format!("the file's date is {own}, but --date is {flag}")));
    }
    args.write.meta.meta.extend(metadata.0);
    let id = args.write.id.given()?;
    let date = date.or(args.date.date);
    let mut draft = Draft::new(&steps, Form::Transaction);
    draft.id = id.as_ref();
    draft.date = date;
    let built = context.with_spinner(context.node.build(draft)).await;
    let operation = built.and_then(Built::into_operation).map_err(|failed| {
        let step = failed.step;
        let mut failure = submit::not_built(ApiError::from(failed));
        failure.culprit.step = step;
        failure
    })?;
    submit::send(context, args.write, DateArg { date }, operation).await
}

/// Reads the file with whatever line ends an editor has saved it.
fn parse(path: &Path, bytes: &[u8]) -> Result<NewTransaction, Failure> {
    let name = if files::is_stdin(path) { "standard input".into() } else { path.display().to_string() };
    let invalid = |why: String| {
        Failure::usage("bad_argument", format!("{name}: {why} (nothing was executed)"))
            .hint("bankctl transaction --help shows the format")
    };
    if bytes.len() as u64 >= read_limit(FILE_BYTES_MAX) {
        return Err(Failure::usage("file_too_large", format!("{name} exceeds {FILE_BYTES_MAX} bytes")));
    }
    let text = normalize(bytes, FILE_BYTES_MAX).map_err(|error| invalid(error.to_string()))?;
    // Some Windows tools end a file with Ctrl-Z.
    let text = text.trim_end().trim_end_matches('\u{1a}');
    if !text.starts_with('{') {
        return Err(invalid(r#"expected a JSON object, {"steps": [...]}"#.to_owned()));
    }
    serde_json::from_str(text).map_err(|error| {
        // Indentation was removed, so the column would mislead.
        let why = error.to_string();
        let why = why.strip_suffix(&format!(" column {}", error.column())).unwrap_or(&why);
        let quotes =
            if text.contains(['“', '”']) && error.is_syntax() { "; JSON needs straight quotes" } else { "" };
        invalid(format!("{why}{quotes}"))
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::parse;

    const FILE: &str = "{\n  \"steps\": [{\"op\": \"void\", \"hold\": \"h\"}],\n  \"metadata\": {\"to\": \"Zoë\"}\n}\n";

    #[test]
    fn encodings_and_line_endings_are_accepted() {
        let utf16 = format!("\u{feff}{FILE}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let texts = [
            format!("\u{feff}{FILE}"),
            FILE.replace('\n', "\r\n"),
            FILE.replace("  ", "\u{a0}"),
            format!("{FILE}\u{1a}"),
        ];
        for bytes in texts.map(String::into_bytes).into_iter().chain([utf16]) {
            let found = parse(Path::new("f"), &bytes).expect("a transaction");
            assert_eq!((found.steps.len(), found.metadata.0), (1, vec![("to".to_owned(), "Zoë".to_owned())]));
        }
    }

    #[test]
    fn errors_name_their_cause() {
        for (text, cause) in [
            (String::new(), "expected a JSON object"),
            ("[]".to_owned(), "expected a JSON object"),
            (FILE.replace("\"steps\"", "“steps”"), "line 2; JSON needs straight quotes"),
            (FILE.replace("hold", "hlod"), "unknown field `hlod`"),
            (FILE.repeat(2), "trailing characters at line 5"),
            (" ".repeat(8 << 20), "exceeds"),
        ] {
            let failure = parse(Path::new("f"), text.as_bytes()).expect_err(cause);
            assert!(failure.message.contains(cause), "{}", failure.message);
            assert_eq!(failure.exit_code(), 2, "{}", failure.message);
        }
    }
}
