//! The operator's consent to a recovery.
//!
//! No program can tell a member that is lost from one that is merely cut off, so the operator must say which it is.
//! Neither `--yes` nor `--force` says that.

use raftbank_api::FailKind;
use raftbank_frontend::words::listed;

use super::RecoverArgs;
use crate::failure::Failure;
use crate::prompt;

/// Fails unless `--lost`, if it is given, names exactly the `silent` members.
pub fn check_lost(lost: Option<&[String]>, silent: &[String]) -> Result<(), Failure> {
    let Some(lost) = lost else { return Ok(()) };
    let mut faults = Vec::new();
    for name in lost.iter().filter(|name| !silent.contains(name)) {
        faults.push(if name.is_empty() {
            "has an empty name".to_owned()
        } else {
            format!("names {name}, which is not one of the unreachable members")
        });
    }
    let omitted: Vec<_> = silent.iter().filter(|name| !lost.contains(name)).cloned().collect();
    if !omitted.is_empty() {
        faults.push(format!("leaves out {}, which this machine cannot reach", listed(&omitted)));
    }
    if faults.is_empty() {
        return Ok(());
    }
    let message = format!("nothing was changed, because --lost {}", faults.join(". It also "));
    let hint = if silent.is_empty() {
        "no member is out of reach, so leave --lost out. A script passes --yes instead".to_owned()
    } else {
        how_to_confirm(silent)
    };
    Err(Failure::usage("bad_argument", message).hint(hint))
}

/// Asks a person, unless the options give the answer. `--lost` has been checked.
pub fn confirm(args: &RecoverArgs, silent: &[String]) -> Result<(), Failure> {
    let must_not_ask = args.yes || args.force;
    match question(args.lost.is_some(), must_not_ask, prompt::can_ask(), silent)? {
        Some(question) if prompt::is_declined(&question, false) => Err(prompt::cancelled()),
        _ => Ok(()),
    }
}

/// Returns the question that remains to be asked, and fails if there is one that cannot be asked.
fn question(has_lost: bool, must_not_ask: bool, can_ask: bool, silent: &[String]) -> Result<Option<String>, Failure> {
    if has_lost || must_not_ask && silent.is_empty() {
        return Ok(None);
    }
    if can_ask && !must_not_ask {
        return Ok(Some(match silent {
            [] => "Recover now?".to_owned(),
            [name] => format!("Is {name} lost for good?"),
            names => format!("Are {} lost for good?", listed(names)),
        }));
    }
    let refuse = |message: String| Failure::new(FailKind::NotExecuted, "not_confirmed", message);
    if silent.is_empty() {
        let message = "nothing was changed, because there is no terminal to ask on".to_owned();
        return Err(refuse(message).hint("to proceed, add --yes"));
    }
    let message = format!(
        "nothing was changed, because only --lost can confirm the loss of {} without a question",
        listed(silent)
    );
    Err(refuse(message).hint(how_to_confirm(silent)))
}

fn how_to_confirm(silent: &[String]) -> String {
    let verb = if silent.len() == 1 { "is" } else { "are" };
    format!("only if {} {verb} lost for good, and not just cut off, write: --lost {}", listed(silent), silent.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(list: &str) -> Vec<String> {
        list.split(',').map(str::to_owned).collect()
    }

    #[test]
    fn lost_must_name_exactly_the_members_that_do_not_answer() {
        let silent = names("n2,n3");
        assert_eq!(check_lost(Some(&names("n3,n2")), &silent), Ok(()));
        for (lost, why) in [
            ("n2", "leaves out n3"),
            ("", "empty name"),
            ("n2,n3,", "empty name"),
            ("n2,m3", "names m3"),
            ("n2,n3,n4", "names n4"),
        ] {
            let refusal = check_lost(Some(&names(lost)), &silent).expect_err(lost);
            assert!(refusal.message.contains(why), "{refusal:?}");
            assert!(refusal.next[0].ends_with("--lost n2,n3"), "{refusal:?}");
        }
        assert!(check_lost(Some(&names("n2")), &[]).is_err(), "every member answers");
        assert!(check_lost(Some(&names("")), &[]).is_err());
    }

    #[test]
    fn only_a_person_or_lost_confirms_that_members_are_lost() {
        let silent = names("n2,n3");
        assert_eq!(question(true, false, false, &silent), Ok(None));
        assert_eq!(question(false, false, true, &silent), Ok(Some("Are n2 and n3 lost for good?".to_owned())));
        for (must_not_ask, can_ask) in [(true, true), (true, false), (false, false)] {
            let refusal = question(false, must_not_ask, can_ask, &silent).expect_err("nobody has confirmed it");
            assert_eq!(refusal.code, "not_confirmed");
            assert!(refusal.next[0].ends_with("--lost n2,n3"), "{refusal:?}");
        }
    }

    #[test]
    fn yes_is_enough_if_every_member_answers() {
        assert_eq!(question(false, true, false, &[]), Ok(None));
        assert_eq!(question(false, false, true, &[]), Ok(Some("Recover now?".to_owned())));
        assert!(question(false, false, false, &[]).is_err());
    }
}
