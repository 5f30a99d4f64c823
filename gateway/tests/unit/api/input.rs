use raftbank_httpd::internals::api::input::*;

#[tokio::test]
async fn body_is_joined_from_its_chunks_within_the_limit() {
    let read = async |last: Result<&'static str, &'static str>| {
        let body = axum::body::Body::from_stream(futures_util::stream::iter([Ok("ab"), Ok(""), last]));
        Whole::read(body, 4).await.map(|whole| whole.0).map_err(|problem| (problem.status, problem.code))
    };
    assert_eq!(read(Ok("cd")).await, Ok(b"abcd".to_vec()));
    assert_eq!(read(Ok("cde")).await, Err((413, "bad_body".to_owned())));
    assert_eq!(read(Err("reset")).await, Err((400, "bad_body".to_owned())));
}

#[test]
fn invalid_utf8_is_reported_with_its_position() {
    let problem = Whole(b"\n\"a\xff\"".to_vec()).json::<String>().unwrap_err();
    assert!(problem.code == "bad_json" && problem.detail.contains("line 2"), "{problem:?}");
}

#[test]
fn only_an_amount_counts_as_a_number() {
    let numbers = |body: &str| Whole(body.into()).notation().unwrap().0;
    assert_eq!(
        numbers(r#"{"metadata":{"amount":"1"},"steps":[{"amount":"1"},{},{"amount" : 7}]}"#),
        [false, false, true]
    );
    assert!(numbers(r#"{"amount":"7","memo":"\"amount\":7","to":"amount","step":7}"#).is_empty());
}

#[test]
fn amount_is_never_rounded() {
    let read =
        |text: &str| serde_json::from_str::<Amount>(text).map(|amount| amount.0).map_err(|error| error.to_string());
    assert_eq!(read("\"12.50\""), Ok("12.50".to_owned()));
    assert_eq!((read("12"), read("-3")), (Ok("12".to_owned()), Ok("-3".to_owned())));
    assert!(read("12.5").unwrap_err().contains("as a string"));
    assert!(read("null").is_err() && read("[1]").is_err());
}
