//! Runs other programs with a timeout and bounded output.

use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;
use tokio::time::timeout;

use crate::failure::Failure;

/// The output and exit status of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProcessOutput {
    /// `None` if a signal ended it.
    pub code: Option<i32>,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

/// Runs a program without input: see [`prepare`] and [`output`].
pub async fn run(
    program: &Path,
    arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
    environment: &[(String, String)],
    limit: Duration,
    bytes_max: usize,
) -> Result<ProcessOutput, String> {
    output(prepare(program, arguments, environment), limit, bytes_max).await
}

/// Builds a command. Inherited `RAFTBANK*` variables are removed, so that only the files and `environment` count.
pub fn prepare(
    program: &Path,
    arguments: impl IntoIterator<Item = impl AsRef<OsStr>>,
    environment: &[(String, String)],
) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    for (variable, _) in std::env::vars_os() {
        if variable.to_string_lossy().starts_with("RAFTBANK") {
            command.env_remove(&variable);
        }
    }
    command.envs(environment.iter().map(|(name, value)| (name, value)));
    command.env("LC_ALL", "C").env("SYSTEMD_PAGER", "").env("SYSTEMD_COLORS", "0");
    command
}

/// Runs a command. Output beyond `bytes_max` is dropped. Fails with a message if it cannot be run or times out.
pub async fn output(mut command: Command, limit: Duration, bytes_max: usize) -> Result<ProcessOutput, String> {
    let program = Path::new(command.as_std().get_program());
    let name = program.file_name().unwrap_or(program.as_os_str()).display().to_string();
    let failed = |error: io::Error| format!("cannot run {name}: {error}");
    let mut child = command.spawn().map_err(failed)?;
    let stdout = child.stdout.take();
    let stderr = child.stderr.take();
    let all = async {
        let (stdout, stderr) = tokio::join!(drain(stdout, bytes_max), drain(stderr, bytes_max));
        let status = child.wait().await?;
        Ok(ProcessOutput { code: status.code(), stdout: stdout?, stderr: stderr? })
    };
    match timeout(limit, all).await {
        Ok(ran) => ran.map_err(failed),
        // Dropping the child kills it.
        Err(_) => Err(format!("{name} timed out after {limit:?}")),
    }
}

/// Keeps the first `bytes_max` bytes but reads to the end, so that the program does not block on its pipe.
async fn drain(pipe: Option<impl AsyncRead + Unpin>, bytes_max: usize) -> io::Result<String> {
    let Some(mut pipe) = pipe else { return Ok(String::new()) };
    let mut kept = Vec::new();
    let mut part = [0; 8 << 10];
    loop {
        let read = pipe.read(&mut part).await?;
        if read == 0 {
            return Ok(String::from_utf8_lossy(&kept).into_owned());
        }
        let room = bytes_max.saturating_sub(kept.len()).min(read);
        kept.extend_from_slice(&part[..room]);
    }
}

/// Like [`find_own`], but a missing program is a failure.
pub fn binary(name: &str) -> Result<PathBuf, Failure> {
    find_own(name).ok_or_else(|| {
        Failure::internal(format!("cannot find {name} next to bankctl or in PATH"))
            .hint("keep raftbank's four programs in one directory; in a checkout, cargo dev-build builds them all")
    })
}

/// Finds one of this project's programs, next to `bankctl` or in `PATH`.
pub fn find_own(name: &str) -> Option<PathBuf> {
    let beside = std::env::current_exe().ok().and_then(|exe| Some(exe.parent()?.join(name)));
    beside.filter(|path| path.is_file()).or_else(|| in_path(name))
}

/// Finds a program in `PATH`.
pub fn in_path(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join(name)).find(|path| path.is_file())
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use super::run;

    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn output_is_bounded_and_exit_code_is_returned() {
        let shell = Path::new("/bin/sh");
        let ran =
            run(shell, ["-c", "yes | head -c 1000000; echo wrong >&2; exit 3"], &[], LONG, 10).await.expect("run");
        assert_eq!((ran.code, ran.stdout.len(), ran.stderr.as_str()), (Some(3), 10, "wrong\n"));
    }

    #[tokio::test]
    async fn hung_or_missing_program_is_an_error() {
        let late = run(Path::new("/bin/sleep"), ["600"], &[], Duration::from_millis(50), 10).await;
        assert_eq!(late, Err("sleep timed out after 50ms".to_owned()));
        let missing = run(Path::new("/nowhere/at/all"), [""; 0], &[], LONG, 10).await;
        assert!(missing.as_ref().is_err_and(|why| why.starts_with("cannot run all: No such file")), "{missing:?}");
    }
}
