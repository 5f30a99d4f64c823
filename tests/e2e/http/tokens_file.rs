//! A mistake in the tokens file of a running gateway widens no token and stops no other.

use std::fs;

use raftbank_tests::cluster::Plan;

use super::Api;

#[tokio::test]
async fn a_misspelt_key_disables_one_token_and_a_syntax_error_blocks_no_revocation() {
    let api = Api::start(Plan::new(1)).await;
    let [till, other] = ["till --role pay --account a1", "other --role read"].map(|arguments| api.add_token(arguments));
    let statuses = || [&till, &other, &api.token].map(|token| api.get_as(token, "/v1/accounts/a0").status);
    let path = api.cluster.file("tokens.toml");
    let text = fs::read_to_string(&path).unwrap();
    let replace = |text: &str| {
        fs::write(api.cluster.file("edited.toml"), text).unwrap();
        fs::rename(api.cluster.file("edited.toml"), &path).unwrap();
    };
    assert_eq!(statuses(), [403, 200, 200]);
    replace(&text.replace("accounts =", "account ="));
    assert_eq!(statuses(), [401, 200, 200]);
    replace(&text);
    assert_eq!(statuses(), [403, 200, 200]);

    replace(&text.replace("accounts =", "accounts"));
    api.gateway.token(&["revoke", "other"]).unwrap();
    assert_eq!(statuses(), [403, 401, 200]);
}
