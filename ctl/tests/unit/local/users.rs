use bankctl::internals::local::users::{group, is_listed, user};

#[test]
fn resolves_names_and_falls_back_to_numbers() {
    assert_eq!([user(0), group(0)], ["root", "root"]);
    assert_eq!([user(3_999_999_999), group(3_999_999_999)], ["3999999999", "3999999999"]);
    assert!(!is_listed("root", "no-such-user") && !is_listed("no-such-group", "root"));
}
