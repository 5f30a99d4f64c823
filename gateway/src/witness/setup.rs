//! Loads the files that `[witness]` names, and creates the submission key.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_os::file::read_prefix;
use raftbank_os::write::{Owner, replace_private};
use raftbank_proofs::{KEYS_BYTES_MAX, KeyKind, Keys, SignerKey, VerifierKey, normalize, read_limit};
use raftbank_service::Failure;
use rand::TryRng;
use rand::rngs::SysRng;
use tokio_rustls::rustls::ClientConfig;

use super::transport::client_config;
use crate::config::{self, Endpoint};

const KEYS: &str = "witness.keys";
const SUBMISSION_KEY: &str = "witness.submission_key";
/// The maximum size of a submission key file, in bytes.
const KEY_BYTES_MAX: usize = 1 << 10;

/// Everything that submitting needs.
#[derive(Debug)]
pub struct Setup {
    pub(super) keys: Keys,
    pub(super) submission_key: SignerKey,
    pub(super) witnesses: Vec<Witness>,
    pub(super) tls: Arc<ClientConfig>,
    pub(super) interval: Duration,
    pub(super) pause: Duration,
    pub(super) timeout: Duration,
}

#[derive(Debug)]
pub(super) struct Witness {
    pub key: VerifierKey,
    pub endpoint: Endpoint,
}

impl Setup {
    /// `None` if no witness is configured.
    ///
    /// # Errors
    /// A file is unusable, or the files and the URLs do not fit together.
    pub fn load(config: &config::Witness) -> Result<Option<Self>, Failure> {
        if config.urls.is_empty() {
            return Ok(None);
        }
        let keys = read_keys(config)?;
        let mut witnesses = Vec::new();
        for (name, endpoint) in config.endpoints().map_err(Failure::Usage)? {
            let Some(key) = keys.witnesses().iter().find(|key| key.name() == name) else {
                return Err(invalid(
                    KEYS,
                    &config.keys,
                    format!("it has no key for the witness {name:?} of witness.urls"),
                ));
            };
            witnesses.push(Witness { key: key.clone(), endpoint });
        }
        let required = keys.witnesses_required();
        let count = witnesses.len();
        if count < required {
            let why = format!(
                "it requires {required} witnesses, but witness.urls has {count}; add URLs, or a line `witnesses {count}`"
            );
            return Err(invalid(KEYS, &config.keys, why));
        }
        if !exists(&config.submission_key)? {
            let why = "it does not exist; create it with `raftbank-httpd submission-key`";
            return Err(invalid(SUBMISSION_KEY, &config.submission_key, why));
        }
        let submission_key = read_submission_key(&config.submission_key, &keys)?;
        let authorities = witnesses.iter().any(|witness| witness.endpoint.is_https).then_some(&*config.ca_file);
        let tls = client_config(authorities).map_err(|error| invalid("witness.ca_file", &config.ca_file, error))?;
        let interval = Duration::from_millis(config.interval_ms);
        let timeout = Duration::from_millis(config.timeout_ms);
        let pause = Duration::from_millis(config.pause_ms());
        Ok(Some(Self { keys, submission_key, witnesses, tls, interval, pause, timeout }))
    }

    /// How many cosignatures make a checkpoint witnessed.
    pub(super) fn required(&self) -> usize {
        self.keys.witnesses_required().max(1)
    }

    /// For `--check-config`.
    pub fn summary(&self) -> String {
        let names: Vec<_> = self.witnesses.iter().map(|witness| witness.key.name()).collect();
        format!("{} of {}", self.required(), names.join(", "))
    }
}

/// The public submission key, whose name is the origin, and whether it had to be created.
///
/// # Errors
/// The keys file is unusable, or the key's file cannot be written, is damaged, or belongs to another cluster.
pub fn submission_key(config: &config::Witness) -> Result<(VerifierKey, bool), Failure> {
    let keys = read_keys(config)?;
    let path = &config.submission_key;
    let is_new = !exists(path)?;
    if is_new {
        let mut seed = [0; 32];
        let random = SysRng.try_fill_bytes(&mut seed);
        random.map_err(|error| Failure::io("cannot generate a key")(io::Error::other(error)))?;
        let key = SignerKey::new(&keys.origin(), KeyKind::Node, &seed).expect("an origin is a valid key name");
        replace_private(path, key.secret().as_bytes(), Owner::Directory)
            .map_err(|error| Failure::of_setting(SUBMISSION_KEY, path, error))?;
    }
    Ok((read_submission_key(path, &keys)?.verifier(), is_new))
}

fn exists(submission_key: &Path) -> Result<bool, Failure> {
    submission_key.try_exists().map_err(|error| Failure::of_setting(SUBMISSION_KEY, submission_key, error))
}

fn read_keys(config: &config::Witness) -> Result<Keys, Failure> {
    if config.keys.as_os_str().is_empty() {
        return Err(Failure::Usage(format!("{KEYS} is empty: set it to a file with the output of `bankctl keys`")));
    }
    Keys::parse(&read(KEYS, &config.keys, KEYS_BYTES_MAX)?).map_err(|error| invalid(KEYS, &config.keys, error))
}

fn read_submission_key(path: &Path, keys: &Keys) -> Result<SignerKey, Failure> {
    let key = SignerKey::parse(&read(SUBMISSION_KEY, path, KEY_BYTES_MAX)?);
    let key = key.map_err(|error| invalid(SUBMISSION_KEY, path, error))?;
    let public = key.verifier();
    let origin = keys.origin();
    if public.name() != origin || public.kind() != KeyKind::Node {
        let why = format!(
            "it is not a submission key for {origin}. After a restore or --refound, delete it, run `raftbank-httpd \
             submission-key`, and register the new key"
        );
        return Err(invalid(SUBMISSION_KEY, path, why));
    }
    Ok(key)
}

fn read(setting: &str, path: &Path, bytes_max: usize) -> Result<String, Failure> {
    let read = read_prefix(path, read_limit(bytes_max));
    let bytes = read.map_err(|error| Failure::unreadable(path, error, |why| invalid(setting, path, why)))?;
    normalize(&bytes, bytes_max).map_err(|error| invalid(setting, path, error))
}

fn invalid(setting: &str, path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::Usage(format!("{setting} = \"{}\": {why}", path.display()))
}
