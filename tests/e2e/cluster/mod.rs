//! Consensus with real processes: kills, partitions, leadership, membership and upgrades.

mod copies;
mod cut_off;
mod first_use;
mod forks;
mod hostile_clients;
mod kills;
mod leadership;
mod members;
mod outcomes;
mod partitions;
mod pipeline_kills;
mod recovery;
mod recreated;
mod refound;
mod slow_failover;
mod stale_nodes;
mod transaction_kills;
mod upgrade;
mod verdict;
