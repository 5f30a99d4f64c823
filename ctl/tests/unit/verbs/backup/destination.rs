use bankctl::internals::verbs::backup::destination::looks_like_a_verb;

#[test]
fn verbs_and_their_typos_are_distinguished_from_directory_names() {
    let verbs = "verfiy verif veriyf vrify varify verfy Verify verification list lsit ls status stauts satus restore \
                 resotre check chekc prune show info create validate";
    for word in verbs.split(' ') {
        assert!(looks_like_a_verb(word), "{word}");
    }
    let names = "b bk bak backup backups daily nightly full last latest new old anew copy test data state store \
                 vault remote recovery offsite local first \
                 restored verified verify2 list.d ./list list/ /verfiy";
    for word in names.split(' ') {
        assert!(!looks_like_a_verb(word), "{word}");
    }
}
