use std::time::Duration;

use bankctl::internals::cluster::address::Placement;
use bankctl::internals::cluster::bundle::*;
use raftbank_api::NEWER_VERSION;
use raftbank_ledger::MemberKey;

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// The bundle of n2, the only member of its cluster, on a machine that runs the relay.
pub fn sample() -> Bundle {
    let (member, key) = ("n2=10.0.0.12".parse::<Placement>().expect("valid"), new_key());
    let public = MemberKey(key.verifier().public());
    let genesis = format!("name = \"t\"\nsalt = \"s\"\ntime_ms = 1\n[members]\nn2 = \"{public}\"\n");
    let (relays, lifetime) = ([member.address.clone()], Lifetime { expires_in: 3 * DAY });
    Bundle::new(&member, &key, &relays, &"5a".repeat(32), &Origin::Genesis(genesis), lifetime)
}

/// The bundles of a new cluster on one machine.
pub fn on_one_machine() -> [Bundle; 2] {
    let members = ["a", "b"].map(|name| (format!("{name}=127.0.0.1").parse::<Placement>().expect("valid"), new_key()));
    let [a, b] = members.each_ref().map(|(_, key)| MemberKey(key.verifier().public()));
    let origin = Origin::Genesis(format!("name = 't'\nsalt = 's'\ntime_ms = 1\n[members]\na = '{a}'\nb = '{b}'\n"));
    let relays = [members[0].0.address.clone()];
    let lifetime = Lifetime { expires_in: DAY };
    members.map(|(member, key)| Bundle::new(&member, &key, &relays, &"6b".repeat(32), &origin, lifetime))
}

#[test]
fn survives_editors_and_mail_clients() {
    let bundle = sample();
    let text = bundle.to_text();
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [text.replace('\n', "\r\n").into(), text.replace('\n', " \n\n  ").into(), utf16] {
        assert!(Bundle::parse(&saved).is_ok_and(|parsed| parsed == bundle));
    }
    assert_eq!(bundle.inquiry().map(|inquiry| inquiry.member.number), Ok(1));
}

#[test]
fn truncated_or_edited_bundle_is_refused_without_quoting_it() {
    let bundle = sample();
    let text = bundle.to_text();
    let later = text.replace(&bundle.expires_s.to_string(), &(bundle.expires_s + 1).to_string());
    let truncated = (0..text.len() - 1).map(|length| text[..length].to_owned());
    for text in truncated.chain([later, text.replace("10.0.0.12", "10.0.0.13")]) {
        let failure = Bundle::parse(text.as_bytes()).err().expect("refused");
        assert_eq!(failure.message, "this is not a bundle, or it was truncated or edited");
    }
    let newer = Bundle::parse(text.replace("format = 1", "format = 2\nnovelty = 1").as_bytes());
    assert_eq!(newer.err().expect("refused").code, NEWER_VERSION);
}

#[test]
fn is_valid_until_it_expires_and_not_on_a_clock_that_is_far_behind() {
    let bundle = sample();
    let (created, second) = (Duration::from_secs(bundle.created_s), Duration::from_secs(1));
    let code = |now| bundle.check_time(now).err().map(|failure| failure.code);
    assert_eq!([code(created - 60 * second), code(created + 3 * DAY - second)], [None, None]);
    assert_eq!(code(created + 3 * DAY).as_deref(), Some("bundle_expired"));
    assert_eq!(code(Duration::ZERO).as_deref(), Some("clock_behind"));
}
