use std::path::Path;
use std::time::Duration;

use bankctl::internals::local::command::run;

const LONG: Duration = Duration::from_secs(60);

#[tokio::test]
async fn output_is_bounded_and_exit_code_is_returned() {
    let shell = Path::new("/bin/sh");
    let ran = run(shell, ["-c", "yes | head -c 1000000; echo wrong >&2; exit 3"], &[], LONG, 10).await.expect("run");
    assert_eq!((ran.code, ran.stdout.len(), ran.stderr.as_str()), (Some(3), 10, "wrong\n"));
}

#[tokio::test]
async fn hung_or_missing_program_is_an_error() {
    let late = run(Path::new("/bin/sleep"), ["600"], &[], Duration::from_millis(50), 10).await;
    assert_eq!(late, Err("sleep timed out after 50ms".to_owned()));
    let missing = run(Path::new("/nowhere/at/all"), [""; 0], &[], LONG, 10).await;
    assert!(missing.as_ref().is_err_and(|why| why.starts_with("cannot run all: No such file")), "{missing:?}");
}
