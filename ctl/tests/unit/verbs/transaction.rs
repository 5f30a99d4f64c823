use std::path::Path;

use bankctl::internals::verbs::transaction::parse;

const FILE: &str = "{\n  \"steps\": [{\"op\": \"void\", \"hold\": \"h\"}],\n  \"metadata\": {\"to\": \"Zoë\"}\n}\n";

#[test]
fn encodings_and_line_endings_are_accepted() {
    let utf16 = format!("\u{feff}{FILE}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let western = FILE.chars().map(|c| u8::try_from(c).expect("Latin-1")).collect();
    let texts =
        [format!("\u{feff}{FILE}"), FILE.replace('\n', "\r\n"), FILE.replace("  ", "\u{a0}"), format!("{FILE}\u{1a}")];
    for bytes in texts.map(String::into_bytes).into_iter().chain([utf16, western]) {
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
        assert!(failure.message.contains(cause) && failure.exit_code() == 2, "{}", failure.message);
    }
}
