//! `bankctl demo`: a narrated tour on a cluster of its own. Every step is checked; it ends well only if all held. Who watches
//! it on a terminal can then look at the bank in a browser.

use std::io::{IsTerminal, stdin, stdout};
use std::time::{Duration, Instant};

use clap::Args;
use raftbank_api::{FailKind, PartitionCommand, StatusReply, VerifiedReply, WriteOutcome, Written};
use raftbank_client::{NodeClient, RelayClient};
use raftbank_ledger::{Account, Amount, Asset, Engine, Money, Operation, Request, RequestId};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tokio::signal::ctrl_c;
use tokio::time::sleep;

use super::dev::{Cluster, Options, RELAY};
use crate::args::Format;
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Out, hex, note};

/// Longest wait for anything the tour waits for.
const PATIENCE: Duration = Duration::from_secs(20);
/// How long the minority may think about a write that it must refuse.
const MINORITY_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long the page can be looked at.
const PAGE_MINUTES: u64 = 10;
/// Transfers under way when the leader is killed.
const LOAD: usize = 40;

/// `demo`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl demo\n  bankctl demo --engine paxos")]
pub struct DemoArgs {
    /// Keep the cluster's folder.
    #[arg(long)]
    keep: bool,
    /// What the nodes agree by: raft or paxos.
    #[arg(long, default_value_t)]
    engine: Engine,
}

/// Ends with the first step that did not hold.
pub async fn run(context: &Context, args: DemoArgs) -> Result<(), Failure> {
    let out = context.out;
    let dir = std::env::temp_dir().join(format!("raftbank-demo-{}", std::process::id()));
    let started = Instant::now();
    out.tell(&out.bold("raftbank: a tour on a cluster of three nodes and two relays, each a process of its own"));
    let options = Options {
        nodes: Some(3),
        relays: Some(2),
        restart: true,
        engine: Some(args.engine),
        // A script does not look at pages.
        http: stdin().is_terminal() && stdout().is_terminal() && out.format == Format::Table,
        ..Options::default()
    };
    let cluster = Cluster::start(&dir, options).await?;
    let mut tour = Tour { cluster, out, step: 0 };
    let result = tokio::select! {
        result = tour.all() => result,
        _ = ctrl_c() => Err(broken("interrupted")),
    };
    if result.is_ok() {
        let seconds = started.elapsed().as_secs_f32();
        out.result(json!({ "ok": true, "steps": tour.step }), || {
            let held = out.green("every step held");
            format!(
                "\n{held} in {seconds:.1} s\nnext: bankctl dev up starts a bank to play with, and a page to look at"
            )
        });
        tour.show_page().await;
    }
    tour.cluster.stop().await;
    if result.is_err() || args.keep {
        note(&format!("the cluster's folder, with its logs, is kept: {}", dir.display()));
    } else if let Err(error) = std::fs::remove_dir_all(&dir) {
        note(&format!("{} could not be removed: {error}", dir.display()));
    }
    result
}

struct Tour {
    cluster: Cluster,
    out: Out,
    step: u32,
}

impl Tour {
    async fn all(&mut self) -> Result<(), Failure> {
        self.title("The cluster starts");
        tokio::time::timeout(PATIENCE, self.cluster.serving()).await.map_err(|_| broken("no leader serves"))?;
        let leader = self.leader(None).await?;
        self.say(&format!("{leader} leads"));
        self.transfers(&leader).await?;
        self.kill_relay().await?;
        let leader = self.partition().await?;
        self.kill_leader(&leader).await?;
        self.verify().await
    }

    async fn transfers(&mut self, leader: &str) -> Result<(), Failure> {
        self.title("Accounts and transfers, at any node");
        let nodes = self.cluster.layout().nodes.clone();
        for name in ["alice", "bob"] {
            self.committed(
                leader,
                &format!("open-{name}"),
                Operation::Open { account: account(name), asset: Asset::NONE, overdraft: 0 },
            )
            .await?;
        }
        self.committed(
            &nodes[0],
            "cash-in",
            Operation::Credit { account: account("alice"), amount: amount(100), memo: String::new() },
        )
        .await?;
        self.say("opened alice and bob, credited alice with 100");
        let other = nodes.iter().find(|node| *node != leader).cloned().unwrap_or_default();
        let first = self.committed(&other, "rent", transfer(30)).await?;
        self.say(&format!("alice -> bob 30, sent to {other}, committed at height {}, index {}", first.0, first.1));
        let again = self.write(&other, "rent", transfer(30), PATIENCE).await?;
        let Written { height, index, duplicate: true, .. } = again else {
            return Err(broken("the same id again was not recognized"));
        };
        check((height, index) == (first.0, first.1), "the repeat got another place")?;
        self.say("the same id again: the first answer, and no second payment");
        let refused = self.write(leader, "too-much", transfer(71), PATIENCE).await?;
        let refused = matches!(&refused.outcome, WriteOutcome::Refused { code, .. } if code == "insufficient_funds");
        check(refused, "an overdraft was not refused")?;
        self.say("one unit more than alice has: refused");
        for node in &nodes {
            self.balance_is(node, "alice", 70).await?;
            self.balance_is(node, "bob", 30).await?;
        }
        self.say("alice 70, bob 30, read linearizably at each node");
        Ok(())
    }

    async fn kill_relay(&mut self) -> Result<(), Failure> {
        self.title(&format!("kill -9 of a relay, with {LOAD} transfers under way"));
        let begun = Instant::now();
        self.load("relay", RELAY).await?;
        let took = begun.elapsed().as_millis();
        self.say(&format!("all {LOAD} transfers committed over the other relay, in {took} ms"));
        // The money goes back, so that the rest of the tour can count on it.
        let back = Operation::Transfer {
            from: account("bob"),
            to: account("alice"),
            amount: amount(LOAD as u64),
            memo: String::new(),
        };
        let node = self.cluster.layout().nodes[0].clone();
        self.committed(&node, "back", back).await?;
        Ok(())
    }

    /// Transfers at all nodes; in the middle of them a process is killed. None is lost.
    async fn load(&self, prefix: &str, victim: &str) -> Result<(), Failure> {
        let nodes = &self.cluster.layout().nodes;
        let mut tasks = Vec::new();
        for number in 0..LOAD {
            let node = self.node(&nodes[number % nodes.len()], PATIENCE).patient();
            let request = request(&format!("{prefix}-{number}"), transfer(1));
            tasks.push(tokio::spawn(async move { node.write(&request).await }));
            if number == LOAD / 2 {
                sleep(Duration::from_millis(20)).await;
                self.kill(victim)?;
            }
        }
        for task in tasks {
            let reply = task.await.map_err(|error| broken(&error.to_string()))??;
            check(reply.outcome == WriteOutcome::Committed, "a transfer under way was lost")?;
        }
        Ok(())
    }

    /// Isolates the leader, and returns the new one.
    async fn partition(&mut self) -> Result<String, Failure> {
        let nodes = self.cluster.layout().nodes.clone();
        let old = self.leader(None).await?;
        let others: Vec<String> = nodes.iter().filter(|node| **node != old).cloned().collect();
        self.title(&format!("A partition: the leader {old} alone"));
        self.relay(PartitionCommand::Set { groups: format!("{old}/{}", others.join(",")), for_ms: None }).await?;
        let lonely = self.write(&old, "lonely", transfer(1), MINORITY_TIMEOUT).await;
        match lonely {
            Err(failure) if [FailKind::NotExecuted, FailKind::Unknown].contains(&failure.kind) => {
                self.say(&format!("{old} cannot commit: {}", failure.code));
            }
            other => return Err(broken(&format!("the minority answered {other:?}"))),
        }
        let new = self.leader(Some(&old)).await?;
        self.committed(&new, "majority", transfer(10)).await?;
        self.say(&format!("{new} leads the majority and commits"));
        self.relay(PartitionCommand::Heal).await?;
        // Its id decides: committed now, or executed now, but once.
        self.committed(&old, "lonely", transfer(1)).await?;
        self.same_heads().await?;
        for node in &nodes {
            self.balance_is(node, "alice", 59).await?;
        }
        self.say(&format!("healed: {old} follows, the lonely transfer executed once, all heads are equal"));
        self.leader(None).await
    }

    async fn kill_leader(&mut self, leader: &str) -> Result<(), Failure> {
        self.title(&format!("kill -9 of the leader {leader}, with {LOAD} transfers under way"));
        let nodes = self.cluster.layout().nodes.clone();
        self.load("load", leader).await?;
        let new = self.leader(None).await?;
        self.say(&format!("{new} leads; all {LOAD} transfers committed, retried under their ids"));
        self.same_heads().await?;
        for node in &nodes {
            self.balance_is(node, "alice", 59 - LOAD as i128).await?;
            self.balance_is(node, "bob", 41 + LOAD as i128).await?;
        }
        self.say(&format!("{leader} is back and has caught up; no transfer was lost, none executed twice"));
        Ok(())
    }

    async fn verify(&mut self) -> Result<(), Failure> {
        self.title("The books: every node re-executes its chain from genesis");
        let mut heads = Vec::new();
        for node in self.cluster.layout().nodes.clone() {
            let found = self.node(&node, PATIENCE).verify(None, |_, _| {}).await?;
            check(found.ok, &format!("verification at {node}: {:?}", found.problem))?;
            let VerifiedReply { height, head, blocks, transactions, .. } = found;
            self.say(&format!("{node}: {blocks} blocks, {transactions} requests, height {height}, ok"));
            heads.push(head);
        }
        heads.dedup();
        check(heads.len() == 1, "the nodes have different heads")?;
        self.say(&format!("one head: {}", hex(&heads[0])));
        Ok(())
    }

    /// Leaves the bank running until somebody has seen enough of its page.
    async fn show_page(&self) {
        let Some(http) = self.cluster.http() else { return };
        self.out.tell(&format!("\nLook at this bank: {}\nLog in with:       {}", http.url(), http.token));
        self.out.tell(&format!("Press Enter to end it. By itself it ends in {PAGE_MINUTES} minutes."));
        let enter = tokio::task::spawn_blocking(|| stdin().read_line(&mut String::new()));
        tokio::select! {
            _ = enter => {}
            _ = ctrl_c() => {}
            () = sleep(Duration::from_secs(60 * PAGE_MINUTES)) => {}
        }
    }

    // -- what the steps are made of

    fn title(&mut self, text: &str) {
        self.step += 1;
        self.out.tell(&format!("\n{}", self.out.bold(&format!("{}. {text}", self.step))));
    }

    fn say(&self, text: &str) {
        self.out.tell(&format!("   {} {text}", self.out.green("ok")));
    }

    fn node(&self, name: &str, timeout: Duration) -> NodeClient {
        NodeClient::new(self.cluster.layout().socket(name), timeout)
    }

    async fn write(&self, node: &str, id: &str, operation: Operation, timeout: Duration) -> Result<Written, Failure> {
        Ok(self.node(node, timeout).write(&request(id, operation)).await?)
    }

    async fn committed(&self, node: &str, id: &str, operation: Operation) -> Result<(u64, u32), Failure> {
        match self.write(node, id, operation, PATIENCE).await? {
            Written { outcome: WriteOutcome::Committed, height, index, .. } => Ok((height, index)),
            other => Err(broken(&format!("{id} was not committed: {other:?}"))),
        }
    }

    async fn balance_is(&self, node: &str, name: &str, wanted: i128) -> Result<(), Failure> {
        let balance = self.node(node, PATIENCE).balance(name, false).await?.state.balance;
        check(balance == wanted, &format!("{name} at {node} should hold {wanted}, not {balance}"))
    }

    async fn status(&self, node: &str) -> Result<StatusReply, Failure> {
        Ok(self.node(node, Duration::from_secs(1)).status().await?)
    }

    /// The node that leads, other than `not`.
    async fn leader(&self, not: Option<&str>) -> Result<String, Failure> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            for node in self.cluster.layout().nodes.iter().filter(|node| not != Some(node.as_str())) {
                if let Ok(status) = self.status(node).await
                    && status.leader.as_deref() == Some(node)
                {
                    return Ok(node.clone());
                }
            }
            sleep(Duration::from_millis(20)).await;
        }
        Err(broken("no node leads"))
    }

    async fn same_heads(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            let mut heads = Vec::new();
            for node in &self.cluster.layout().nodes {
                heads.push(self.status(node).await.ok().map(|status| status.head));
            }
            if heads[0].is_some() && heads.iter().all(|head| *head == heads[0]) {
                return Ok(());
            }
            sleep(Duration::from_millis(20)).await;
        }
        Err(broken("the heads stay different"))
    }

    async fn relay(&self, command: PartitionCommand) -> Result<(), Failure> {
        let layout = self.cluster.layout();
        let relays = layout.relays().iter().map(|relay| layout.socket(relay)).collect();
        let reply = RelayClient::of_any(relays, PATIENCE).partition(command).await?;
        check(reply.not_at.is_empty(), "the other relay does not know of it")?;
        Ok(())
    }

    fn kill(&self, node: &str) -> Result<(), Failure> {
        let pid = self.cluster.pid(node).and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| broken(&format!("{node} is down already")))?;
        kill_process(pid, Signal::KILL).map_err(|error| broken(&error.to_string()))
    }
}

fn broken(what: &str) -> Failure {
    Failure::new(FailKind::Internal, "demo", format!("the tour stops here: {what}"))
}

fn check(holds: bool, otherwise: &str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(broken(otherwise)) }
}

fn account(name: &str) -> Account {
    Account::parse(name).expect("letters")
}

fn amount(value: u64) -> Money {
    Amount::new(value).expect("a small number above zero").into()
}

/// From alice to bob.
fn transfer(value: u64) -> Operation {
    Operation::Transfer { from: account("alice"), to: account("bob"), amount: amount(value), memo: String::new() }
}

fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).expect("letters, digits and dashes"), operation).expect("no memo")
}
