//! Tests of whole nodes, on a network and disks that are instant unless a test says otherwise. See `cluster.rs`.
#![allow(clippy::unwrap_used)]

mod account_reads;
mod attestations;
mod balances;
mod basics;
mod batches;
mod byzantine;
mod checkpoints;
mod clocks;
pub mod cluster;
mod costs;
mod diagnosis;
mod dry_runs;
mod duplicates;
mod evictions;
mod fencing;
mod forks;
mod full_disk;
mod group_commit;
mod health;
mod holds;
mod idle;
mod leader_transfer;
mod member_health;
mod members;
mod pipeline;
mod pipeline_failover;
mod properties;
mod queue;
mod reads;
mod remainders;
mod retries;
mod settings;
mod shutdown;
mod stale_responses;
mod stalled_disk;
mod survivor;
mod time_zone;
mod upgrade;
mod wallet;
mod watchers;

use raftbank_api::{ApiError, BalanceReply, FailKind, NodeReply, NodeRequest, WriteOutcome, Written};
use raftbank_consensus::{NodeId, Role};
use raftbank_ledger::{Operation, Request, RequestId};

use self::cluster::{Cluster, account, balance, balance_of, credit, decode, genesis, is_committed, open, transfer};
use super::message::{Body, FRAME_BYTES_MAX};
use super::{Event, LinkChange, Node};
