use bankctl::internals::verbs::get::shown;

#[test]
fn control_characters_in_keys_are_escaped() {
    assert_eq!(shown("größe/1 a".as_bytes()), "größe/1 a");
    assert_eq!(shown(b"\x1b[2J"), r#""\u{1b}[2J""#);
    assert_eq!(shown("a\u{202e}b".as_bytes()), r#""a\u{202e}b""#);
    assert_eq!(shown(b"a\n"), r#""a\n""#);
    assert_eq!(shown(b" a"), r#"" a""#);
    assert_eq!(shown(b"\xffa"), "\"\u{fffd}a\"");
}
