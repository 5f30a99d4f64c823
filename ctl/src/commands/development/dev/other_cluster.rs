//! Warns a user who has selected one development cluster that a `dev` command is about to act on another.
//!
//! These commands go by `--dir`, not by `--socket` or `BANKCTL_SOCKET`, and released scripts depend on that.

use std::path::Path;

use super::{DevAction, quoted};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::DEV_DIR;
use crate::local::sockets;
use crate::output::note;
use crate::prompt;

/// Also asks on a terminal, if the command would stop a process.
pub fn confirm(context: &Context, action: &DevAction) -> Result<(), Failure> {
    let dir = match action {
        DevAction::Up { .. } | DevAction::Init(_) => return Ok(()),
        DevAction::Down { dir }
        | DevAction::Health { dir }
        | DevAction::Add { dir, .. }
        | DevAction::Kill { dir, .. }
        | DevAction::Start { dir, .. }
        | DevAction::Messages { dir, .. } => dir,
    };
    let Some(selected) = context.sockets.first().and_then(|socket| sockets::dev_dir_of(socket)) else { return Ok(()) };
    if dir != Path::new(DEV_DIR) || dir.canonicalize().is_ok_and(|dir| dir == selected) {
        return Ok(());
    }
    note(&format!(
        "warning: this command acts on ./{DEV_DIR}, not on the cluster that you selected.\n\
         For that cluster, add: --dir {}",
        quoted(&selected)
    ));
    let stops_process = matches!(action, DevAction::Down { .. } | DevAction::Kill { .. }) && dir.exists();
    if stops_process && prompt::is_declined(&format!("Go on with ./{DEV_DIR}?"), false) {
        return Err(prompt::cancelled());
    }
    Ok(())
}
