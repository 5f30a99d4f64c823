use bankctl::internals::screen::Drawn;

#[test]
fn cursor_returns_to_its_place_in_a_wrapped_line() {
    let drawn = |line: &str, cursor| Drawn { prompt: "> ".into(), line: line.into(), cursor };
    assert_eq!(drawn("", 0).erase(4), "\r\x1b[J");
    assert_eq!(drawn("", 0).draw(4), "> \r\x1b[2C");
    assert_eq!(drawn("円", 3).erase(4), "\r\x1b[1A\x1b[J");
    assert_eq!(drawn("円", 3).draw(4), "> 円\n\r");
    assert_eq!(drawn("abcdefg", 1).draw(4), "> abcdefg\r\x1b[2A\x1b[3C");
}
