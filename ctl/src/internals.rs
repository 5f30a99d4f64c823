//! The modules that the tests in `tests/unit` use. The modules themselves stay private, so that a build without the
//! feature `testing` reports unused code.

macro_rules! export {
    ($($module:ident),* $(,)?) => {
        $(pub mod $module {
            pub use crate::$module::*;
        })*
    };
}

export!(
    args,
    bench,
    cli,
    cluster,
    csv,
    dev,
    failure,
    files,
    local,
    output,
    payment_file,
    report,
    screen,
    shell,
    typed,
    verbs
);
