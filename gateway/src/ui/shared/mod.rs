//! What several pages share: the session, the layout, and the markup for amounts, requests and forms.

pub mod activity;
pub mod amounts;
pub mod balance_chart;
pub mod document;
pub mod error_page;
pub mod field;
pub mod form;
pub mod hold_history;
pub mod layout;
pub mod login;
pub mod month;
pub mod payment_summary;
pub mod quorum;
pub mod search_progress;
pub mod session;
