//! Schedules the submissions. A round offers one checkpoint to all witnesses, because their cosignatures count together
//! only if they are on the same head. Each witness has its own loop, so a slow one skips rounds instead of stalling them.

use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::{NodeClient, keys_of};
use raftbank_proofs::{Checkpoint, Head, Keys, SignatureLine, VotersProof};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::pace::Pace;
use super::protocol::{NotCosigned, add_checkpoint};
use super::transport::Transport;
use super::{Setup, WitnessMetrics, Witnessed, Witnesses};

/// How long a round that has enough cosignatures waits for the rest.
const GRACE: Duration = Duration::from_secs(1);
/// Rounds are this far apart even if no witness sets the pace, because each round also queries the nodes. A shorter
/// configured pause replaces it.
const ROUND_PAUSE: Duration = Duration::from_millis(500);

/// The current round.
#[derive(Clone, Debug, Default)]
struct Round {
    number: u64,
    /// `None` if there is nothing to submit.
    head: Option<Head>,
    /// In order of arrival: the witness's position in the configuration, and its cosignature if it gave one.
    answers: Vec<(usize, Option<SignatureLine>)>,
}

impl Round {
    fn cosigned(&self) -> usize {
        self.answers.iter().filter(|(_, line)| line.is_some()).count()
    }
}

struct Rounds<'a> {
    setup: &'a Setup,
    client: &'a NodeClient,
    metrics: &'a WitnessMetrics,
    current: watch::Sender<Round>,
    /// By the witness's position.
    paces: watch::Sender<Vec<Pace>>,
}

/// Never returns.
pub async fn run(shared: &Witnesses, setup: &Setup, client: &NodeClient, metrics: &WitnessMetrics) {
    let paces = watch::Sender::new(vec![Pace::new(Instant::now()); setup.witnesses.len()]);
    let rounds = Rounds { setup, client, metrics, current: watch::Sender::default(), paces };
    tokio::join!(rounds.lead(shared), join_all((0..setup.witnesses.len()).map(|position| rounds.serve(position))));
}

impl Rounds<'_> {
    async fn lead(&self, shared: &Witnesses) {
        let mut keys = self.setup.keys.clone().without_witnesses();
        let mut last_error = None;
        loop {
            let checkpoint = verified_checkpoint(self.client, &mut keys).await;
            let head = checkpoint.as_ref().ok().map(|checkpoint| checkpoint.head.clone());
            self.current.send_modify(|round| *round = Round { number: round.number + 1, head, answers: Vec::new() });
            let witnessed = match checkpoint {
                Ok(checkpoint) => {
                    last_error = None;
                    self.collect(checkpoint).await
                }
                Err(why) => {
                    if last_error.replace(why.clone()).as_ref() != Some(&why) {
                        tracing::warn!("no checkpoint is submitted to the witnesses: {why}");
                    }
                    for witness in &self.setup.witnesses {
                        self.metrics.record_skipped(witness.key.name());
                    }
                    None
                }
            };
            shared.newest.send_modify(|newest| *newest = witnessed.or_else(|| newest.take()));
            let ended = Instant::now();
            sleep(self.setup.pause.min(ROUND_PAUSE)).await;
            // Wait until every working witness accepts another request, so that all can cosign the same head.
            let due = self.paces.borrow().iter().filter(|pace| !pace.is_failing()).map(|pace| pace.due).max();
            sleep_until(due.unwrap_or(ended)).await;
            // Then wait for the rest of the interval, unless somebody wants a witnessed proof sooner.
            let _ = timeout(self.setup.interval.saturating_sub(ended.elapsed()), shared.wanted.notified()).await;
        }
    }

    /// Waits for the current round's answers.
    async fn collect(&self, mut checkpoint: Checkpoint) -> Option<Witnessed> {
        let count = self.setup.witnesses.len();
        let required = self.setup.required();
        let mut current = self.current.subscribe();
        // Each witness answers within its pause and two timeouts: one for an earlier round, and one for this.
        let _ = current.wait_for(|round| round.answers.len() == count || round.cosigned() >= required).await;
        let _ = timeout(GRACE, current.wait_for(|round| round.answers.len() == count)).await;
        let mut round = current.borrow().clone();
        let surplus = round.cosigned().checked_sub(required)?;
        round.answers.sort_by_key(|(position, _)| *position);
        checkpoint.signatures.extend(round.answers.into_iter().filter_map(|(_, line)| line));
        Some(Witnessed { checkpoint, surplus })
    }

    /// Submits each round's head to one witness.
    async fn serve(&self, position: usize) {
        let witness = &self.setup.witnesses[position];
        let limit = self.setup.timeout;
        let name = witness.key.name();
        let mut current = self.current.subscribe();
        let mut served = 0;
        // The size of the last checkpoint that this witness is known to have.
        let mut known_size = 0;
        let mut last_failure = None;
        let mut transport = Transport::new(&witness.endpoint, &self.setup.tls);
        loop {
            let pace = self.paces.borrow()[position];
            if !pace.is_failing() {
                sleep_until(pace.due).await;
            }
            let next = current.wait_for(|round| round.number > served).await.map(|round| round.clone());
            let Ok(Round { number, head, .. }) = next else { return };
            served = number;
            let Some(head) = head else { continue };
            let start = Instant::now();
            // Only a failing witness gets here before its time. It sits out this round, so that nobody waits for it.
            if start < pace.due {
                self.answer(number, position, None);
                continue;
            }
            let submission = add_checkpoint(self.setup, witness, &mut transport, self.client, &head, &mut known_size);
            let answer = timeout(limit, submission).await;
            let answer = answer.unwrap_or_else(|_| Err(NotCosigned::Failed(format!("no answer within {limit:?}"))));
            let failure = answer.as_ref().err();
            self.metrics.record(name, head.size, failure, start.elapsed());
            // `Overtaken` is no fault: another gateway has already given this witness a newer checkpoint.
            if failure != last_failure.as_ref() && failure != Some(&NotCosigned::Overtaken) {
                log(name, &head, failure);
                last_failure = failure.cloned();
            }
            let usage = transport.take_usage();
            let has_failed = failure.is_some_and(|why| *why != NotCosigned::Overtaken);
            if has_failed && let Some(asked) = usage.retry_after {
                tracing::info!("witness {name} asks for a pause of {} s", asked.as_secs());
            }
            self.paces.send_modify(|paces| paces[position].record(usage, has_failed, self.setup.pause, Instant::now()));
            self.answer(number, position, answer.ok());
        }
    }

    /// Records a witness's answer, unless its round is over.
    fn answer(&self, number: u64, position: usize, line: Option<SignatureLine>) {
        self.current.send_modify(|round| {
            if round.number == number {
                round.answers.push((position, line));
            }
        });
    }
}

fn log(name: &str, Head { size, root, .. }: &Head, failure: Option<&NotCosigned>) {
    match failure {
        None => tracing::info!("witness {name} cosigns again"),
        Some(NotCosigned::Inconsistent(why)) => {
            tracing::error!(
                "witness {name} refuses the chain of {size} blocks with root {root} as inconsistent: {why}"
            );
        }
        Some(why) => tracing::warn!("witness {name} did not cosign: {why}"),
    }
}

/// The newest checkpoint, if a quorum has signed it. `keys` follow only the voter changes that their own quorum has
/// signed, so no single node can commit the witnesses to a history of its making.
async fn verified_checkpoint(client: &NodeClient, keys: &mut Keys) -> Result<Checkpoint, String> {
    let mut checkpoint = match client.current_checkpoint(0).await {
        Ok(current) => current,
        // Without a quorum, receipts of the blocks that the node has still need their cosignatures.
        Err(_) => client.newest_checkpoint(0).await.map_err(|error| error.message)?,
    };
    follow_voters(client, keys).await?;
    let signers = checkpoint.check(keys).map_err(|error| format!("it is not valid under witness.keys: {error}"))?;
    // A signature that a node has forged under a witness's name would make the cosigned checkpoint invalid.
    let is_known = |line: &SignatureLine| signers.contains(&line.name.as_str());
    checkpoint.signatures.retain(is_known);
    Ok(checkpoint)
}

/// Checks that the configured keys are those of the cluster with these voters.
pub fn check_cluster(configured: &Keys, voters: &Keys) -> Result<(), String> {
    if voters.cluster_id() == configured.cluster_id() {
        return Ok(());
    }
    Err(format!(
        "witness.keys is for {}, but the cluster is {}. After a restore or --refound, register again (audit.md, Add \
         witnesses)",
        configured.origin(),
        voters.origin()
    ))
}

/// Adds the signed voter changes that `keys` lack.
async fn follow_voters(client: &NodeClient, keys: &mut Keys) -> Result<(), String> {
    let voters = client.status().await.and_then(|status| keys_of(&status)).map_err(|error| error.message)?;
    check_cluster(keys, &voters)?;
    if voters.nodes().len() != keys.nodes().len() || voters.nodes().iter().any(|key| !keys.nodes().contains(key)) {
        for proof in client.local().voters(|_, _| {}).await.map_err(|error| error.message)? {
            // The list begins with changes that are older than the keys.
            let _ = VotersProof::parse(&proof).and_then(|change| keys.follow(change));
        }
    }
    Ok(())
}
