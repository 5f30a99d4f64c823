use std::io::Write;
use std::process::Command;
use std::time::SystemTime;

use raftbank_httpd::internals::config::Endpoint;
use raftbank_httpd::internals::tls::Identity;
use raftbank_httpd::internals::witness::transport::{Transport, client_config, retry_after};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

#[tokio::test]
async fn https_needs_a_trusted_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let arguments = "req -x509 -newkey ed25519 -nodes -subj /CN=w -keyout key -out certificate \
                     -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    if Command::new("openssl").args(arguments.split(' ')).current_dir(&dir).output().is_err() {
        // Not `eprintln`, which the test harness would hide.
        return std::io::stderr().write_all(b"\nskipped: openssl is not installed\n").unwrap();
    }
    let (certificate, key) = (dir.path().join("certificate"), dir.path().join("key"));
    let acceptor = TlsAcceptor::from(Identity::load((&certificate, &key)).unwrap().config);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::parse(&format!("https://{}", listener.local_addr().unwrap())).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            while stream.read_u8().await.unwrap() != b'!' {}
            stream.write_all(b"HTTP/1.1 409 Conflict\r\ncontent-length: 2\r\n\r\n7\n").await.unwrap();
            stream.shutdown().await.unwrap();
        }
    });
    let post =
        async |authorities| Transport::new(&endpoint, &client_config(authorities).unwrap()).post("!".to_owned()).await;
    assert!(post(None).await.unwrap_err().to_string().contains("certificate"));
    let (status, text) = post(Some(&certificate)).await.unwrap();
    assert_eq!((status.as_u16(), &*text), (409, "7\n"));
    client_config(Some(&key)).unwrap_err();
}

#[tokio::test]
async fn connection_is_reused_until_the_witness_closes_it() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    tokio::spawn(async move {
        for number in 0..2 {
            let (mut stream, _) = listener.accept().await.unwrap();
            for _ in 0..2 {
                while stream.read_u8().await.unwrap() != b'!' {}
                let response = format!("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{number}");
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        }
    });
    let mut transport = Transport::new(&endpoint, &client_config(None).unwrap());
    for connection in ["0", "0", "1", "1"] {
        assert_eq!(transport.post("!".to_owned()).await.unwrap().1, connection);
    }
}

#[test]
fn retry_after_is_seconds_or_a_date() {
    let seconds = |value| retry_after(value, SystemTime::UNIX_EPOCH).map(|wait| wait.as_secs());
    assert_eq!(["60", "Thu, 01 Jan 1970 00:02:00 GMT", "-1", ""].map(seconds), [Some(60), Some(120), None, None]);
}
