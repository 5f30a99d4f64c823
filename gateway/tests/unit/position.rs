use raftbank_httpd::internals::position::Position;

#[test]
fn a_position_round_trips_and_malformed_ones_are_rejected() {
    let position = Position { height: 12, index: 3 };
    assert_eq!(position.to_string().parse::<Position>().unwrap(), position);
    assert!(
        ["", "12", "12-", "-3", "12-x", "12-3-4", "99999999999999999999-0"]
            .iter()
            .all(|text| text.parse::<Position>().is_err())
    );
}
