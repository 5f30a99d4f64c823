//! Turns sled's panics on corrupt files into errors.
//!
//! The caller reports the corruption, so the usual backtrace on stderr would only mislead. The panic hook is installed
//! once. It is silent for a thread inside [`catch`], and passes all other panics to the previous hook.

use std::{
    any::Any,
    cell::Cell,
    panic::{self, AssertUnwindSafe},
    sync::Once,
};

thread_local! {
    static SILENT: Cell<bool> = const { Cell::new(false) };
}

static INSTALL: Once = Once::new();

/// Runs `work`, and returns the message of a panic instead of printing it.
pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    INSTALL.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !SILENT.with(Cell::get) {
                previous_hook(info);
            }
        }));
    });
    let outer = SILENT.with(|silent| silent.replace(true));
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    SILENT.with(|silent| silent.set(outer));
    result.map_err(|payload| message(payload.as_ref()))
}

/// Returns the first line of a panic's message, truncated.
fn message(payload: &(dyn Any + Send)) -> String {
    let text = payload
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| payload.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a message".to_owned());
    text.lines().next().unwrap_or_default().chars().take(200).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catch_returns_the_first_line_and_restores_reporting() {
        assert_eq!(catch(|| 3), Ok(3));
        let number = 7;
        assert_eq!(catch(|| -> u8 { panic!("bad {number}\nsecond line") }), Err("bad 7".to_owned()));
        assert!(!SILENT.with(Cell::get));
    }
}
