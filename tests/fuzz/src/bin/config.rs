//! Node and relay configurations, and the genesis file. Whatever is accepted must be usable.
#![no_main]

use std::path::Path;

use libfuzzer_sys::fuzz_target;
use raftbank_ledger::State;
use raftbank_service::config::Settings;
use raftbankd::config::genesis::GenesisBlock;

fuzz_target!(|text: &str| {
    let path = Path::new("file.toml");
    if let Ok(config) = raftbankd::config::Config::parse(path, text, &[]) {
        assert!(config.timers.ticks().are_valid(), "{:?}", config.timers);
    }
    let _ = raftbank_relayd::config::Config::parse(path, text, &[]);
    if let Ok(genesis) = GenesisBlock::parse(path, text) {
        let (state, _) = State::new(&genesis.block).expect("a genesis block begins a chain");
        assert_eq!((state.cluster_id(), state.difficulty()), (genesis.cluster_id, genesis.difficulty));
    }
});
