//! The keys that the test writes and reads, through the same client as an application.

use kvcluster::{Client, Tls};
use tokio::time::Instant;

use super::wait::wait_until;
use super::{Failure, HelmTestOptions, say};
use crate::objects::names::CLIENT_PORT;

/// Number of keys written each time.
const KEYS: usize = 20;

/// Writes and reads the keys of the test.
pub struct Keys {
    client: Client,
    until: Instant,
}

impl Keys {
    /// Connects to the client Service of the cluster, with TLS and a token.
    pub async fn connect(
        options: &HelmTestOptions,
        authority: &str,
        until: Instant,
    ) -> Result<Self, Failure> {
        std::fs::write(&options.authority_file, authority).map_err(Failure::Authority)?;
        let tls = Tls::new().authorities(&options.authority_file);
        let address = format!("{}.{}.svc:{CLIENT_PORT}", options.cluster, options.namespace);
        match Client::builder([address.as_str()]).tls(tls).token_file(&options.token_file).connect().await {
            Ok(client) => Ok(Self { client, until }),
            Err(source) => Err(Failure::Service { address, source }),
        }
    }

    /// Writes all keys with this prefix, each until it is acknowledged.
    pub async fn write(&self, prefix: &str) -> Result<(), Failure> {
        for (key, value) in pairs(prefix) {
            let write = async || {
                let written = self.client.put(key.clone(), value.clone()).await;
                written.map_err(|error| error.to_string())
            };
            wait_until(self.until, "a write", write).await?;
        }
        say(format_args!("wrote {KEYS} keys {prefix}"));
        Ok(())
    }

    /// Reads all keys with this prefix, and compares their values.
    pub async fn read(&self, prefix: &str) -> Result<(), Failure> {
        for (key, written) in pairs(prefix) {
            let read = async || self.client.get(key.clone()).await.map_err(|error| error.to_string());
            let value = wait_until(self.until, "a read", read).await?.value;
            let read = value.map(|value| String::from_utf8_lossy(&value.value).into_owned());
            if read.as_deref() != Some(written.as_str()) {
                return Err(Failure::WrongValue { key, written, read });
            }
        }
        say(format_args!("read {KEYS} keys {prefix}"));
        Ok(())
    }
}

fn pairs(prefix: &str) -> impl Iterator<Item = (String, String)> + use<'_> {
    (1..=KEYS).map(move |number| (format!("helm-test/{prefix}/{number}"), format!("{prefix} {number}")))
}
