//! The modules that the tests in `tests/` use. The modules themselves stay private, so that a build without the
//! feature `testing` reports unused code.

macro_rules! export {
    ($($module:ident),* $(,)?) => {
        $(pub mod $module {
            pub use crate::$module::*;
        })*
    };
}

export!(
    api, app, args, config, events, identity, limits, link, listen, metrics, monitoring, position, problem, proxy,
    rights, router, streaming, tls, tokens, ui, witness
);
