//! The operator's consent to a recovery.
//!
//! No program can tell a member that is lost from one that is merely cut off, so the operator must say which it is.
//! Neither `--yes` nor `--force` says that.

use raftbank_client::words::listed;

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
    match question(args.lost.is_some(), args.yes || args.force, silent)? {
        Some(Question { doubt, text, remedy }) => prompt::confirm(&doubt, &text, &remedy),
        None => Ok(()),
    }
}

/// The arguments of [`prompt::confirm`].
#[derive(Debug, PartialEq, Eq)]
struct Question {
    doubt: String,
    text: String,
    remedy: String,
}

/// Returns the question that remains to be asked, and fails if there is one that must not be asked.
fn question(has_lost: bool, must_not_ask: bool, silent: &[String]) -> Result<Option<Question>, Failure> {
    if has_lost || must_not_ask && silent.is_empty() {
        return Ok(None);
    }
    if silent.is_empty() {
        let doubt = "a recovery gives the cluster a new identity".to_owned();
        return Ok(Some(Question {
            doubt,
            text: "Recover now?".to_owned(),
            remedy: "to proceed, add --yes".to_owned(),
        }));
    }
    let names = listed(silent);
    let doubt = format!("a recovery forks the ledger if the old cluster still runs on {names}");
    let remedy = how_to_confirm(silent);
    if must_not_ask {
        return Err(prompt::unanswered(&doubt, &remedy));
    }
    let verb = if silent.len() == 1 { "Is" } else { "Are" };
    Ok(Some(Question { doubt, text: format!("{verb} {names} lost for good?"), remedy }))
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
        assert_eq!(question(true, false, &silent), Ok(None));
        let asked = question(false, false, &silent).expect("a person may answer").expect("a question");
        assert_eq!(asked.text, "Are n2 and n3 lost for good?");
        assert!(asked.remedy.ends_with("--lost n2,n3"), "{asked:?}");
        let refusal = question(false, true, &silent).expect_err("--yes does not confirm it");
        assert_eq!(refusal.code, "not_confirmed");
        assert!(refusal.message.ends_with("--lost n2,n3"), "{refusal:?}");
    }

    #[test]
    fn yes_is_enough_if_every_member_answers() {
        assert_eq!(question(false, true, &[]), Ok(None));
        let asked = question(false, false, &[]).expect("a person may answer").expect("a question");
        assert_eq!(asked.text, "Recover now?");
        assert!(asked.remedy.ends_with("--yes"), "{asked:?}");
    }
}
