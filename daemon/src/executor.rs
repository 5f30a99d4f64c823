//! Lets a command that is otherwise synchronous talk to the relays.

use raftbank_service::Failure;

/// Runs a future on this thread, and then drops the tasks that it has spawned.
pub fn block_on<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    let executor = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Failure::io("cannot start the async runtime"))?;
    let output = executor.block_on(future);
    // A name lookup that hangs must not hold up the command.
    executor.shutdown_background();
    Ok(output)
}
