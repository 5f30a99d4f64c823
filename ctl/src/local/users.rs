//! Users and groups by name, through NSS.

use nix::unistd::{Group, User};

/// The user who runs this program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CurrentUser {
    /// The user's name, or number.
    pub name: String,
    pub root: bool,
}

impl CurrentUser {
    pub fn now() -> Self {
        Self { name: user(rustix::process::geteuid().as_raw()), ..Self::unnamed() }
    }

    /// Like [`CurrentUser::now`], but with the numeric id as the name, which needs no disk access.
    pub fn unnamed() -> Self {
        let uid = rustix::process::geteuid();
        Self { name: uid.as_raw().to_string(), root: uid.is_root() }
    }
}

/// Returns a user's name, or else the numeric id.
pub fn user(uid: u32) -> String {
    User::from_uid(uid.into()).ok().flatten().map_or_else(|| uid.to_string(), |user| user.name)
}

/// Returns a group's name, or else the numeric id.
pub fn group(gid: u32) -> String {
    Group::from_gid(gid.into()).ok().flatten().map_or_else(|| gid.to_string(), |group| group.name)
}

/// Whether the group database lists the user in the group. That takes effect at the next login.
pub fn is_listed(group: &str, user: &str) -> bool {
    Group::from_name(group).ok().flatten().is_some_and(|group| group.mem.iter().any(|member| member == user))
}

#[cfg(test)]
mod tests {
    use super::{group, is_listed, user};

    #[test]
    fn resolves_names_and_falls_back_to_numbers() {
        assert_eq!([user(0), group(0)], ["root", "root"]);
        assert_eq!([user(3_999_999_999), group(3_999_999_999)], ["3999999999", "3999999999"]);
        assert!(!is_listed("root", "no-such-user"));
        assert!(!is_listed("no-such-group", "root"));
    }
}
