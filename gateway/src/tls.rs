//! Loads and validates the gateway's certificate and private key.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_client::text::BOM;
use raftbank_client::when;
use raftbank_os::file::read_short;
use raftbank_os::time::now;
use raftbank_service::Failure;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{Error, ServerConfig};
use x509_cert::der::Decode;
use x509_cert::{Certificate, Version};

/// A certificate with its key.
#[derive(Clone, Debug)]
pub struct Identity {
    /// For accepting connections.
    pub config: Arc<ServerConfig>,
    /// For each certificate of the chain, except those that only rustls can parse.
    validities: Vec<Validity>,
}

/// When one certificate is valid, in Unix time.
#[derive(Clone, Debug)]
struct Validity {
    /// What an error calls the certificate.
    name: String,
    start: Duration,
    end: Duration,
}

impl Validity {
    fn of(position: usize, der: &[u8]) -> Option<Self> {
        let certificate = Certificate::from_der(der).ok()?;
        let fields = certificate.tbs_certificate();
        let name = match position {
            0 => "http.certificate".to_owned(),
            _ => format!("certificate {} in http.certificate ({})", position + 1, fields.subject()),
        };
        let dates = fields.validity();
        Some(Self { name, start: dates.not_before.to_unix_duration(), end: dates.not_after.to_unix_duration() })
    }
}

impl Identity {
    /// Reads both PEM files.
    ///
    /// # Errors
    /// A file cannot be read or has an unsupported format, or the two don't belong together.
    // `ring` is deprecated for want of a post-quantum key exchange. The provider that has one takes minutes to build.
    #[allow(deprecated)]
    pub fn load((certificate, key): (&Path, &Path)) -> Result<Self, Failure> {
        let bad_certificate =
            |why: &str| Failure::Usage(format!("http.certificate = \"{}\": {why}", certificate.display()));
        let bad_key = |why: &str| Failure::Usage(format!("http.key = \"{}\": {why}", key.display()));

        let pem = read_pem(certificate).map_err(|error| bad_certificate(&error.to_string()))?;
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        let chain = chain.map_err(|error| bad_certificate(&error.to_string()))?;
        let leaf = chain.first().ok_or_else(|| bad_certificate("it has no PEM certificate (BEGIN CERTIFICATE)"))?;
        let leaf = Certificate::from_der(leaf).ok();
        let leaf = leaf.as_ref().map(Certificate::tbs_certificate);
        if leaf.is_some_and(|leaf| leaf.version() != Version::V3) {
            return Err(bad_certificate(
                "it is not an X.509 version 3 certificate; issue it with a subjectAltName extension",
            ));
        }
        let validities = chain.iter().enumerate().filter_map(|(position, der)| Validity::of(position, der)).collect();

        let pem = read_pem(key).map_err(|error| bad_key(&error.to_string()))?;
        if pem.contains("BEGIN ENCRYPTED") || pem.contains("4,ENCRYPTED") {
            return Err(bad_key("it is encrypted; remove the passphrase with `openssl pkey -in KEY -out PLAIN`"));
        }
        let private = PrivateKeyDer::from_pem_slice(pem.as_bytes());
        let private = private.map_err(|error| bad_key(&format!("it has no PEM private key ({error})")))?;
        let provider = Arc::new(ring::default_provider());
        if provider.key_provider.load_private_key(private.clone_key()).is_err() {
            return Err(bad_key("unsupported key; use RSA with 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519"));
        }

        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|config| config.with_no_client_auth().with_single_cert(chain, private));
        let mut config = config.map_err(|error| match error {
            Error::InconsistentKeys(_) => bad_certificate("its first certificate does not belong to http.key"),
            error => bad_certificate(&error.to_string()),
        })?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self { config: Arc::new(config), validities })
    }

    /// The earliest expiry in the chain, in Unix time.
    pub fn expiry(&self) -> Option<Duration> {
        self.validities.iter().map(|validity| validity.end).min()
    }

    /// Checks the dates of the whole chain, which rustls leaves to the clients.
    ///
    /// # Errors
    /// A certificate has expired or is not valid yet.
    pub fn check_dates(&self) -> Result<(), Failure> {
        let now = now();
        let utc = |time: Duration| when::utc(time.as_secs().saturating_mul(1_000));
        let Some(invalid) = self.validities.iter().find(|each| !(each.start..=each.end).contains(&now)) else {
            return Ok(());
        };
        let why = if now < invalid.start {
            format!("is not valid before {}; check this machine's clock", utc(invalid.start))
        } else {
            format!("expired at {}; renew it", utc(invalid.end))
        };
        Err(Failure::Usage(format!("{} {why}", invalid.name)))
    }
}

/// A system's whole list of authorities takes a fiftieth of this.
pub const PEM_BYTES_MAX: u64 = 16 << 20;

/// Notepad's byte order mark would hide the first `BEGIN` line.
fn read_pem(path: &Path) -> std::io::Result<String> {
    Ok(String::from_utf8_lossy(&read_short(path, PEM_BYTES_MAX)?).replace(BOM, ""))
}
