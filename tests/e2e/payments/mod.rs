//! Transactions, wallets and payment files, through `bankctl`.

mod payment_files;
mod transactions;
mod wallet_steps;
