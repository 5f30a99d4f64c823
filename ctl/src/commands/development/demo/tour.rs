//! The building blocks of the demo's steps: narration, checked requests, waits and injected faults.

use std::io::stdin;
use std::time::{Duration, Instant};

use raftbank_api::{FailKind, PartitionCommand, StatusReply, WriteOutcome, Written};
use raftbank_client::{NodeClient, RelayClient};
use raftbank_ledger::{Operation, Request, RequestId};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;

use crate::commands::development::dev::Cluster;
use crate::failure::Failure;
use crate::interrupt::StopSignals;
use crate::output::Out;

/// Limit on every wait in the tour.
pub const TIMEOUT: Duration = Duration::from_secs(20);
/// How long the cluster stays up for the web UI.
const WEB_UI_MINUTES: u64 = 10;

/// The cluster under test, and the narration so far.
pub struct Tour {
    pub cluster: Cluster,
    pub out: Out,
    pub step: u32,
}

impl Tour {
    /// Keeps the cluster running until the user has finished with the web UI.
    pub async fn offer_web_ui(&self, stop: &mut StopSignals) {
        let Some(http) = self.cluster.http() else { return };
        self.out.tell(&format!("\nWeb UI:       {}\nLog in with:  {}", http.url(), http.token));
        self.out.tell(&format!("Press Enter to stop the cluster. It stops automatically in {WEB_UI_MINUTES} minutes."));
        let enter = tokio::task::spawn_blocking(|| stdin().read_line(&mut String::new()));
        tokio::select! {
            _ = enter => {}
            () = stop.received() => {}
            () = sleep(Duration::from_secs(60 * WEB_UI_MINUTES)) => {}
        }
    }

    pub fn title(&mut self, text: &str) {
        self.step += 1;
        self.out.tell(&format!("\n{}", self.out.bold(&format!("{}. {text}", self.step))));
    }

    pub fn say(&self, text: &str) {
        self.out.tell(&format!("   {} {text}", self.out.green("ok")));
    }

    pub fn node(&self, name: &str, timeout: Duration) -> NodeClient {
        NodeClient::new(self.cluster.layout().socket(name), timeout)
    }

    pub async fn write(
        &self,
        node: &str,
        id: &str,
        operation: Operation,
        timeout: Duration,
    ) -> Result<Written, Failure> {
        Ok(self.node(node, timeout).write(&request(id, operation)).await?)
    }

    pub async fn committed(&self, node: &str, id: &str, operation: Operation) -> Result<(u64, u32), Failure> {
        match self.write(node, id, operation, TIMEOUT).await? {
            Written { outcome: WriteOutcome::Committed, height, index, .. } => Ok((height, index)),
            other => Err(step_failed(&format!("{id} was not committed: {other:?}"))),
        }
    }

    pub async fn check_balance(&self, node: &str, name: &str, wanted: i128) -> Result<(), Failure> {
        let balance = self.node(node, TIMEOUT).balance(name, false).await?.state.balance;
        check(balance == wanted, &format!("the balance of {name} on {node} is {balance}, expected {wanted}"))
    }

    async fn status(&self, node: &str) -> Result<StatusReply, Failure> {
        Ok(self.node(node, Duration::from_secs(1)).status().await?)
    }

    /// Waits for a leader other than `not`.
    pub async fn leader(&self, not: Option<&str>) -> Result<String, Failure> {
        let deadline = Instant::now() + TIMEOUT;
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
        Err(step_failed("no leader was elected in time"))
    }

    pub async fn wait_for_same_head(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + TIMEOUT;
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
        Err(step_failed("the nodes' heads did not converge"))
    }

    pub async fn relay(&self, command: PartitionCommand) -> Result<(), Failure> {
        let layout = self.cluster.layout();
        let relays = layout.relays().iter().map(|relay| layout.socket(relay)).collect();
        let reply = RelayClient::of_any(relays, TIMEOUT).partition(command).await?;
        check(reply.not_at.is_empty(), "the other relay did not apply the change")?;
        Ok(())
    }

    pub fn kill(&self, node: &str) -> Result<(), Failure> {
        let pid = self.cluster.pid(node).and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| step_failed(&format!("{node} is already down")))?;
        kill_process(pid, Signal::KILL).map_err(|error| step_failed(&error.to_string()))
    }
}

pub fn step_failed(what: &str) -> Failure {
    Failure::new(FailKind::Internal, "demo", format!("the demo failed: {what}"))
}

pub fn check(holds: bool, otherwise: &str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(step_failed(otherwise)) }
}

pub fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).expect("letters, digits and dashes"), operation).expect("no memo")
}
