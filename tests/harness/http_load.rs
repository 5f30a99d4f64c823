//! An HTTP load generator with keep-alive connections, each with one request in flight.

use std::fmt::Write;
use std::num::NonZeroU32;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::RngExt;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::{Mutex, mpsc};

/// The initial period that is not measured.
const WARM_UP: Duration = Duration::from_secs(1);
/// The limit on accounts that pay each other.
const ACCOUNTS_MAX: usize = 1_000;

/// The target and shape of the load.
#[derive(Clone, Debug)]
pub struct HttpLoad {
    /// Host and port of the gateway.
    pub address: String,
    /// A token that may pay from all accounts.
    pub token: String,
    /// Connections.
    pub clients: usize,
    /// The measured duration.
    pub seconds: u64,
    /// Transfers per request. With 1, the single-transfer route is used.
    pub batch: usize,
    /// Requests per second in an open loop; `None` for a closed loop.
    pub rate: Option<NonZeroU32>,
}

/// The due times of an open loop, taken by whichever client is free.
type Arrivals = Arc<Mutex<mpsc::Receiver<Instant>>>;

/// Paced by a thread, because tokio's timer has millisecond granularity.
fn arrivals(rate: NonZeroU32, until: Instant) -> Arrivals {
    let (sender, receiver) = mpsc::channel(1_024);
    std::thread::spawn(move || {
        let mut due = Instant::now();
        while due < until {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            if sender.blocking_send(due).is_err() {
                break;
            }
            due += Duration::from_secs(1) / rate.get();
        }
    });
    Arc::new(Mutex::new(receiver))
}

/// Sends transfers until the time is up. Returns throughput and latency under the keys of `bankctl bench`.
pub async fn run(load: HttpLoad) -> Result<Value> {
    let mut client = Client::connect(&load).await?;
    let (status, page) = client.send(&format!("GET /v1/accounts?limit={ACCOUNTS_MAX}"), "", "").await?;
    ensure!(status == 200, "{page}");
    let rows = serde_json::from_str::<Value>(&page)?["accounts"].as_array().cloned().unwrap_or_default();
    let names =
        rows.iter().filter(|row| row["balance"].as_str().is_some_and(|balance| !balance.starts_with(['-', '0'])));
    let names: Vec<String> = names.filter_map(|row| Some(row["account"].as_str()?.to_owned())).collect();
    ensure!(names.len() > 1, "two accounts with money are needed");
    let begun = Instant::now() + WARM_UP;
    let run = format!("{:016x}", rand::random::<u64>());
    let until = begun + Duration::from_secs(load.seconds);
    let mut tasks = Vec::new();
    let arrivals = load.rate.map(|rate| arrivals(rate, until));
    for number in 0..load.clients {
        let load = load.clone();
        let names = names.clone();
        let run = format!("{run}:{number}");
        let arrivals = arrivals.clone();
        tasks.push(tokio::spawn(async move { pay(&load, &names, &run, arrivals, begun..until).await }));
    }
    let mut times = Vec::new();
    for task in tasks {
        times.extend(task.await??);
    }
    times.sort_unstable();
    ensure!(!times.is_empty(), "nothing was done in the time that was measured");
    let at = |percent: usize| times[(times.len() - 1) * percent / 100].as_micros() as u64;
    let rate = (times.len() * load.batch) as u64 / load.seconds;
    Ok(json!({ "throughput": rate, "p50_us": at(50), "p99_us": at(99) }))
}

async fn pay(
    load: &HttpLoad,
    names: &[String],
    run: &str,
    arrivals: Option<Arrivals>,
    counted: Range<Instant>,
) -> Result<Vec<Duration>> {
    let mut client = Client::connect(load).await?;
    let mut times = Vec::new();
    // The generator shares the CPUs with the cluster, so it allocates nothing per row.
    let mut body = String::new();
    let end_row = |body: &mut String| {
        let mut rng = rand::rng();
        let from = rng.random_range(0..names.len());
        let to = (from + rng.random_range(1..names.len())) % names.len();
        body.extend([r#""from":""#, &names[from], r#"","to":""#, &names[to], r#"","amount":"1"}"#]);
    };
    for turn in 0_u64.. {
        let id = format!("{run}:{turn}");
        body.clear();
        let (what, header) = if load.batch == 1 {
            body.push('{');
            end_row(&mut body);
            ("POST /v1/transfers", format!("idempotency-key: {id}\r\n"))
        } else {
            for at in 0..load.batch {
                body.push_str(if at == 0 { r#"{"transfers":["# } else { "," });
                write!(body, r#"{{"id":"{id}:{at}","#)?;
                end_row(&mut body);
            }
            body.push_str("]}");
            ("POST /v1/transfers/batch", String::new())
        };
        // In an open loop latency counts from the due time, so that a stall shows in every request that it delays.
        let due = match &arrivals {
            Some(arrivals) => arrivals.lock().await.recv().await,
            None => Some(Instant::now()),
        };
        let Some(sent_at) = due else { break };
        let (status, response) = client.send(what, &header, &body).await?;
        // A failed row of a batch has its own status.
        ensure!(matches!(status, 200 | 201) && !response.contains("\"status\""), "{what}: {status} {response:.300}");
        if counted.contains(&sent_at) {
            times.push(sent_at.elapsed());
        }
        if Instant::now() >= counted.end {
            break;
        }
    }
    Ok(times)
}

/// One connection.
struct Client {
    stream: BufReader<TcpStream>,
    head: String,
}

impl Client {
    async fn connect(load: &HttpLoad) -> Result<Self> {
        let stream = TcpStream::connect(&load.address).await.with_context(|| load.address.clone())?;
        stream.set_nodelay(true)?;
        let head = format!(" HTTP/1.1\r\nhost: bank\r\nauthorization: Bearer {}\r\n", load.token);
        Ok(Self { stream: BufReader::new(stream), head })
    }

    async fn send(&mut self, what: &str, header: &str, body: &str) -> Result<(u16, String)> {
        let request = format!("{what}{}{header}content-length: {}\r\n\r\n{body}", self.head, body.len());
        self.stream.write_all(request.as_bytes()).await?;
        let mut line = String::new();
        let mut status = None;
        let mut length = 0;
        loop {
            line.clear();
            ensure!(self.stream.read_line(&mut line).await? > 0, "the gateway has closed the connection");
            let text = line.trim_end();
            if status.is_none() {
                status = text.split(' ').nth(1).and_then(|status| status.parse().ok());
            } else if let Some(value) = text.strip_prefix("content-length: ") {
                length = value.parse()?;
            } else if text.is_empty() {
                break;
            }
        }
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body).await?;
        Ok((status.context("a status")?, String::from_utf8(body)?))
    }
}
