//! The syntax of a partition: `n1,n2/n3` puts n1 and n2 into one group and n3 into another.

/// Maximum input length in bytes.
pub const GROUPS_BYTES_MAX: usize = 1_024;

/// Parses `text` as groups of `members`. Every member must appear exactly once. Spaces around names are ignored.
///
/// # Errors
/// A message for the operator.
pub fn parse(text: &str, members: &[String]) -> Result<Vec<Vec<String>>, String> {
    if text.len() > GROUPS_BYTES_MAX {
        return Err(format!("the groups are {} bytes long: the limit is {GROUPS_BYTES_MAX}", text.len()));
    }
    let mut groups = Vec::new();
    let mut missing: Vec<&str> = members.iter().map(String::as_str).collect();
    for group in text.split('/') {
        let mut names = Vec::new();
        for name in group.split(',').map(str::trim) {
            if name.is_empty() {
                return Err(format!("\"{text}\" has an empty node name: write groups as in n1,n2/n3"));
            }
            if !members.iter().any(|member| member == name) {
                return Err(format!("there is no node \"{name}\": the members are {}", members.join(", ")));
            }
            let Some(index) = missing.iter().position(|member| *member == name) else {
                return Err(format!("node {name} is named twice: name every node exactly once"));
            };
            missing.remove(index);
            names.push(name.to_owned());
        }
        groups.push(names);
    }
    if missing.is_empty() {
        return Ok(groups);
    }
    Err(format!("the groups omit {}: name every node exactly once, as in n1,n2/n3", missing.join(", ")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::parse;

    fn members() -> Vec<String> {
        ["n1", "n2", "n3"].map(String::from).to_vec()
    }

    #[test]
    fn accepts_every_member_once_in_any_order() {
        assert_eq!(parse("n1,n2/n3", &members()).unwrap(), [vec!["n1", "n2"], vec!["n3"]]);
        assert_eq!(parse("n3/n1/n2", &members()).unwrap(), [["n3"], ["n1"], ["n2"]]);
        assert_eq!(parse(" n1 , n3/ n2", &members()).unwrap(), [vec!["n1", "n3"], vec!["n2"]]);
        assert_eq!(parse("n2,n1,n3", &members()).unwrap(), [["n2", "n1", "n3"]]);
    }

    #[test]
    fn rejects_invalid_groups_with_a_reason() {
        let long = "n1,".repeat(1_000);
        for (reason, texts) in [
            ("omit n3:", &["n1,n2"][..]),
            ("omit n2, n3:", &["n1"]),
            ("n1 is named twice", &["n1,n2/n3,n1", "n1,n1/n2/n3"]),
            ("the members are n1, n2, n3", &["n1,n2/n4", "n1;n2/n3", "0;1-2", "n1-n2/n3", "N1,n2/n3", "n1,n2\\n3"]),
            ("an empty node name", &["", "/", "n1,n2/", "n1,,n2/n3", "n1,n2//n3", ",n1,n2/n3"]),
            ("3000 bytes long", &[&long]),
        ] {
            for text in texts {
                let error = parse(text, &members()).unwrap_err();
                assert!(error.contains(reason), "{text:?}: {error}");
            }
        }
    }
}
