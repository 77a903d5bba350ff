//! Checks the values of settings, and the rules between them.

use std::net::SocketAddr;
use std::time::Duration;

use tracing_subscriber::EnvFilter;

use super::error::ConfigError;
use super::layers::{Effective, Origin};
use super::settings::Config;
use super::value::{Failover, Size, TlsMode};
use super::{Budget, MIN_MEMORY, PEER_MESSAGE_BYTES};
use crate::store_loop::MAX_THREADS;

/// More than enough for the envelope around one entry.
const AROUND_AN_ENTRY: usize = 1 << 20;
/// The overhead of an operation or a condition in a log entry, beyond its keys and values.
const HEAD: usize = 64;
/// The default of `batch_operations` in version 0.1.0.
const FORMER_BATCH_OPERATIONS: usize = 1_000;
/// The store keeps old versions for at least this long.
const MIN_RETENTION: Duration = Duration::from_secs(60);
/// If this were shorter than a write takes on a slow disk, every write would be refused.
const MIN_WRITE_WAIT: Duration = Duration::from_millis(10);
/// As in etcd.
const MIN_PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// A forgotten unit would otherwise cause thousands of splits.
const MIN_SPLIT_BYTES: usize = 1 << 20;
/// Beyond this, a connection could not be made within its timeout. No two places on earth are that far apart.
const MAX_ROUND_TRIP: Duration = Duration::from_millis(400);
/// The default election timeout and promise at a distance, in round trips.
pub(super) const ELECTION_TRIPS: u32 = 10;
/// The same for `write_wait`. A commit over several ranges takes five.
const WRITE_WAIT_TRIPS: u32 = 12;
/// What is added to the default deadline, as clients add it to theirs.
const DEADLINE_TRIPS: u32 = 8;

impl Effective {
    /// Brings the settings that are text into the form that the rest of the node expects.
    pub(super) fn tidy(&mut self) {
        let Config { client_advertise, peer_advertise, etcd_advertise, peer_address_template, .. } =
            &mut self.config;
        for address in
            [client_advertise, peer_advertise, etcd_advertise, peer_address_template].into_iter().flatten()
        {
            if let Ok(plain) = user_input::address(address) {
                *address = plain.to_owned();
            }
        }
        self.config.log_level = user_input::log_filter(&self.config.log_level);
    }

    /// Lowers the default of `batch_operations` to what fits into a log entry, so that configurations which were written
    /// for its former default stay valid.
    pub(super) fn fit_batch_operations(&mut self) {
        if self.origin("batch_operations") == Origin::Default {
            let Config { entry_bytes, request_bytes, batch_operations, .. } = &mut self.config;
            let room = entry_bytes.0.saturating_sub(request_bytes.0) / (2 * HEAD);
            *batch_operations = room.clamp(FORMER_BATCH_OPERATIONS, *batch_operations);
        }
    }

    /// Raises the timeouts that are not set to what the distance between the members needs.
    pub(super) fn fit_to_round_trip(&mut self) {
        let trip = self.config.round_trip.unwrap_or_default().min(MAX_ROUND_TRIP);
        let fit = |name, value: Duration, least: Duration| {
            if self.origin(name) == Origin::Default { value.max(least) } else { value }
        };
        let Config { heartbeat, election_timeout, write_wait, deadline, .. } = self.config;
        let heartbeat = fit("heartbeat", heartbeat, trip);
        let election_timeout = fit("election_timeout", election_timeout, ELECTION_TRIPS * trip);
        let write_wait = fit("write_wait", write_wait, WRITE_WAIT_TRIPS * trip);
        let deadline = fit("deadline", deadline, deadline.saturating_add(DEADLINE_TRIPS * trip));
        self.config = Config { heartbeat, election_timeout, write_wait, deadline, ..self.config.clone() };
    }

    /// Keeps an election timeout that is set a minimum, as it was in the released programs.
    pub(super) fn fit_failover(&mut self) {
        if self.origin("failover") == Origin::Default && self.origin("election_timeout") != Origin::Default {
            self.config.failover = Failover::Timeout;
        }
    }

    /// Checks all settings.
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        self.check_addresses()?;
        self.check_tls()?;
        self.check_exposure()?;
        self.check_limits()?;
        self.check_times()?;
        let Config { memory_bytes, store_threads, log_level, .. } = &self.config;
        if memory_bytes.is_some_and(|memory| memory < MIN_MEMORY) {
            return self.wrong("memory_bytes", format!("it must be at least {}MiB", MIN_MEMORY.0 >> 20));
        }
        if self.config.round_trip.is_some_and(|trip| trip > MAX_ROUND_TRIP) {
            return self
                .wrong("round_trip", format!("it must be at most {MAX_ROUND_TRIP:?}; use what ping shows"));
        }
        if store_threads.is_some_and(|threads| !(1..=MAX_THREADS).contains(&threads)) {
            return self.wrong("store_threads", format!("it must be from 1 to {MAX_THREADS}"));
        }
        if let Err(error) = EnvFilter::try_new(log_level) {
            return self.wrong("log_level", format!("{error}; use a level, as in info"));
        }
        let budget = Budget::of(&self.config, MIN_MEMORY, 0);
        Ok(self.config.core(&budget).validate()?)
    }

    fn wrong<T>(&self, name: &str, right: impl Into<String>) -> Result<T, ConfigError> {
        Err(ConfigError::Value {
            name: name.to_owned(),
            value: self.config.show(name).unwrap_or_default(),
            origin: self.origin(name),
            right: right.into(),
        })
    }

    fn check_addresses(&self) -> Result<(), ConfigError> {
        let config = &self.config;
        let mut listen = vec![
            ("client_listen", config.client_listen),
            ("peer_listen", config.peer_listen),
            ("http_listen", config.http_listen),
        ];
        listen.extend(config.etcd_listen.map(|address| ("etcd_listen", address)));
        for (at, (name, address)) in listen.iter().enumerate() {
            if address.port() != 0 && listen[..at].iter().any(|(_, other)| other == address) {
                return self.wrong(name, "another listener uses this address: choose another port");
            }
        }
        self.check_advertised("client_advertise", &config.client_advertise, config.client_listen)?;
        self.check_advertised("peer_advertise", &config.peer_advertise, config.peer_listen)?;
        if let Some(listen) = config.etcd_listen {
            let advertised = config.etcd_advertise.clone().or_else(|| config.client_advertise.clone());
            self.check_advertised("etcd_advertise", &advertised, listen)?;
        }
        if let Some(template) = &config.peer_address_template
            && !(template.contains("{node}") && user_input::address(template).is_ok())
        {
            let right = "use host:port with {node} in it, as in kv-m{node}.kv-peers:7401";
            return self.wrong("peer_address_template", right);
        }
        Ok(())
    }

    fn check_tls(&self) -> Result<(), ConfigError> {
        let Config { tls_cert_file, tls_key_file, tls_client_ca_file, tls_mode, .. } = &self.config;
        let needed = "TLS needs a certificate and its key, which `kvctl certs` can make";
        let wants_tls = *tls_mode == TlsMode::Required || tls_client_ca_file.is_some();
        match (tls_cert_file, tls_key_file) {
            (Some(_), None) => self.wrong("tls_key_file", needed),
            (None, Some(_)) => self.wrong("tls_cert_file", needed),
            (None, None) if wants_tls && self.config.tls_folder().is_none() => {
                self.wrong("tls_cert_file", needed)
            }
            _ => Ok(()),
        }
    }

    /// Without a member's certificate, a node cannot tell its callers apart. Health checks and metrics reveal no data.
    fn check_exposure(&self) -> Result<(), ConfigError> {
        let config = &self.config;
        if config.tls_folder().is_some() {
            return Ok(());
        }
        let listeners = [
            ("client_listen", Some(config.client_listen)),
            ("peer_listen", Some(config.peer_listen)),
            ("etcd_listen", config.etcd_listen),
        ];
        match listeners.into_iter().find(|(_, address)| address.is_some_and(|address| config.exposes(address))) {
            Some((name, _)) => self.wrong(
                name,
                "anybody who reaches this address could read, change and administer everything: set tls_dir to a \
                 folder from `kvctl certs --member`, or set allow_insecure if you trust the whole network",
            ),
            None => Ok(()),
        }
    }

    fn check_advertised(
        &self,
        name: &str,
        advertised: &Option<String>,
        listen: SocketAddr,
    ) -> Result<(), ConfigError> {
        match advertised {
            Some(address) => {
                user_input::address(address).map(drop).or_else(|right| self.wrong(name, right.to_string()))
            }
            None if listen.ip().is_unspecified() => self.wrong(
                name,
                format!(
                    "{listen} stands for all addresses of this machine: set the one that others can reach"
                ),
            ),
            None => Ok(()),
        }
    }

    fn check_limits(&self) -> Result<(), ConfigError> {
        let config = &self.config;
        let counts = [
            ("batch_operations", config.batch_operations),
            ("delete_range_keys", config.delete_range_keys),
            ("page_keys", config.page_keys),
            ("page_bytes", config.page_bytes.0),
            ("key_bytes", config.key_bytes.0),
            ("value_bytes", config.value_bytes.0),
            ("sessions", config.sessions),
            ("session_writes", config.session_writes),
            ("streams_per_connection", usize::try_from(config.streams_per_connection).unwrap_or(usize::MAX)),
            ("log_bytes", config.log_bytes.0),
            ("transfers", config.transfers),
            ("snapshot_bytes_per_second", config.snapshot_bytes_per_second.map_or(1, |limit| limit.0)),
        ];
        if let Some((name, _)) = counts.into_iter().find(|(_, value)| *value == 0) {
            return self.wrong(name, "it must be above zero");
        }
        if config.log_entries == 0 {
            return self.wrong("log_entries", "it must be above zero");
        }
        let at_least = [
            ("request_bytes", config.request_bytes, "key_bytes and value_bytes together", {
                config.key_bytes.0.saturating_add(config.value_bytes.0)
            }),
            ("entry_bytes", config.entry_bytes, "request_bytes and the overhead of batch_operations", {
                let heads = config.batch_operations.saturating_mul(2 * HEAD);
                config.request_bytes.0.saturating_add(heads)
            }),
            ("message_bytes", config.message_bytes, "entry_bytes and 1MiB of overhead", {
                config.entry_bytes.0.saturating_add(AROUND_AN_ENTRY)
            }),
            ("message_bytes", config.message_bytes, "a page of a scan", {
                let row = config.key_bytes.0.saturating_add(config.value_bytes.0);
                config.page_bytes.0.saturating_add(row).saturating_add(AROUND_AN_ENTRY)
            }),
        ];
        for (name, size, what, least) in at_least {
            if size.0 < least {
                return self.wrong(name, format!("it must have room for {what}: set it to at least {least}"));
            }
        }
        // Nodes exchange these in one message, and both sides of a stream must agree on its maximum size.
        let most = PEER_MESSAGE_BYTES - AROUND_AN_ENTRY;
        for (name, size) in [("entry_bytes", config.entry_bytes), ("append_bytes", config.append_bytes)] {
            if size.0 > most {
                return self.wrong(
                    name,
                    format!("it must fit into a message between nodes: set it to at most {most}"),
                );
            }
        }
        if (1..MIN_SPLIT_BYTES).contains(&config.split_bytes.0) {
            return self.wrong("split_bytes", "it must be at least 1MiB, or 0 to turn splits by size off");
        }
        if config.replace_after.is_zero() {
            return self.wrong("replace_after", "it must be above zero, and should outlast a restart");
        }
        if config.merge_after.is_zero() {
            let right = "it must be above zero; `kvctl ranges layout --merges off` turns merges off";
            return self.wrong("merge_after", right);
        }
        if config.log_tail_bytes > config.log_bytes {
            return self.wrong("log_tail_bytes", "it must be at most log_bytes");
        }
        let Size(most) = config.message_bytes;
        if u32::try_from(most).is_err() {
            return self.wrong("message_bytes", "it must be below 4GiB");
        }
        Ok(())
    }

    fn check_times(&self) -> Result<(), ConfigError> {
        let config = &self.config;
        if config.retention < MIN_RETENTION {
            return self.wrong("retention", "it must be at least 1m");
        }
        if !config.etcd_retention.is_zero() && config.etcd_retention < MIN_RETENTION {
            return self
                .wrong("etcd_retention", "it must be at least 1m, or 0s to leave compactions to clients");
        }
        if config.etcd_progress_interval < MIN_PROGRESS_INTERVAL {
            return self.wrong("etcd_progress_interval", "it must be at least 100ms");
        }
        if config.session_expiry < MIN_RETENTION {
            return self.wrong("session_expiry", "it must be at least 1m");
        }
        if config.write_wait < MIN_WRITE_WAIT {
            return self.wrong("write_wait", "it must be at least 10ms");
        }
        if config.deadline.is_zero() {
            return self.wrong("deadline", "it must be above zero");
        }
        Ok(())
    }
}
