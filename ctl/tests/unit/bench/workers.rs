use std::path::PathBuf;
use std::time::Duration;

use bankctl::internals::bench::args::{Mode, Skew};
use bankctl::internals::bench::generator::Template;
use bankctl::internals::bench::sampler::Sampler;
use bankctl::internals::bench::workers::*;

fn plan(mode: Mode, clients: u32, sockets: usize) -> LoadPlan {
    LoadPlan {
        mode,
        sockets: (0..sockets).map(|number| PathBuf::from(format!("n{number}"))).collect(),
        clients,
        batch: 10,
        rate: None,
        time: Duration::from_secs(1),
        timeout: Duration::from_secs(1),
        by: None,
        sampler: Sampler::new(Skew::Uniform, 2),
        template: Template::new("0", raftbank_ledger::Asset::NONE),
    }
}

#[test]
fn clients_are_spread_evenly_over_connections_and_sockets() {
    for mode in [Mode::Single, Mode::Batch] {
        for (clients, sockets) in [(1, 1), (1, 3), (2, 3), (5, 2), (64, 3), (1_000, 1), (10_000, 3)] {
            let plan = plan(mode, clients, sockets);
            let connections: Vec<_> = (0..plan.threads()).flat_map(|index| plan.connections_of(index)).collect();
            assert!(connections.iter().all(|(_, clients)| *clients > 0), "{connections:?}");
            assert_eq!(connections.iter().map(|(_, clients)| clients).sum::<usize>(), clients as usize);
            for socket in &plan.sockets {
                let mine: Vec<_> = connections.iter().filter(|(path, _)| path == socket).collect();
                assert!(mine.len() <= CONNECTIONS_MAX, "{mine:?}");
                let (share, clients) = (mine.iter().map(|(_, count)| count).sum::<usize>(), clients as usize);
                let slack = plan.threads();
                assert!((clients / sockets).abs_diff(share) <= slack, "{clients} {sockets}: {connections:?}");
            }
        }
    }
}
