//! Reads all keys at one revision through etcd's API.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use admin_client::{Channel, Dialer};
use bytes::Bytes;
use etcd_proto::etcdserverpb::kv_client::KvClient;
use etcd_proto::etcdserverpb::lease_client::LeaseClient;
use etcd_proto::etcdserverpb::{LeaseLeasesRequest, LeaseTimeToLiveRequest, RangeRequest, RangeResponse};
use etcd_proto::mvccpb::KeyValue;
use futures_util::{StreamExt, TryStreamExt, stream};
use kvcluster::status_message;
use prost::Message;
use proto::backup::v1::{EtcdLease, EtcdValue};
use recovery::etcd::Item;
use tonic::{Code, Response, Status};

use crate::connection::Connection;
use crate::failure::{Failure, read_failure};
use crate::output::{Format, progress};
use crate::retry::while_unavailable;
use crate::transfer::DEADLINE;
use crate::transfer::files::Writer;

/// Pages grow to about this size, because etcd counts all remaining keys for each one.
const PAGE_BYTES: usize = 4 << 20;
/// A larger page is asked for again, with fewer keys.
const MESSAGE_BYTES: usize = 64 << 20;
/// The number of keys in the first page, and the most in any.
const PAGE_KEYS: (i64, i64) = (32, 32_768);
/// How many leases are asked about at once.
const LEASES_AT_ONCE: usize = 32;
/// As the start of a range it is the lowest key, and as its end there is no bound.
const ZERO: Bytes = Bytes::from_static(&[0]);

struct Etcd<'a> {
    endpoints: &'a [String],
    channels: Vec<Channel>,
    /// Selects the endpoint. It advances when a call gets no response.
    turn: Cell<usize>,
    timeout: Duration,
}

impl Etcd<'_> {
    async fn call<T>(
        &self,
        call: impl AsyncFn(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        while_unavailable(self.timeout, async || {
            let at = self.turn.get() % self.channels.len();
            call(self.channels[at].clone()).await.map(Response::into_inner).map_err(|status| {
                self.turn.set(at + 1);
                failure(&self.endpoints[at], status)
            })
        })
        .await
    }

    /// Returns `None` if the page is too large.
    async fn range(&self, request: RangeRequest) -> Result<Option<RangeResponse>, Failure> {
        self.call(async |channel| {
            match KvClient::new(channel).max_decoding_message_size(MESSAGE_BYTES).range(request.clone()).await
            {
                Err(status) if request.limit > 1 && is_too_large(&status) => Ok(Response::new(None)),
                read => read.map(|response| response.map(Some)),
            }
        })
        .await
    }

    /// Returns a lease with the TTL that it was granted, unless it has ended.
    async fn lease(&self, id: i64) -> Result<(i64, Option<i64>), Failure> {
        let request = LeaseTimeToLiveRequest { id, keys: false };
        let lease =
            self.call(async |channel| LeaseClient::new(channel).lease_time_to_live(request).await).await?;
        Ok((id, Some(lease.granted_ttl).filter(|ttl| *ttl > 0)))
    }
}

fn is_compacted(status: &Status) -> bool {
    status.message().ends_with("has been compacted")
}

fn is_too_large(status: &Status) -> bool {
    matches!(status.code(), Code::ResourceExhausted | Code::OutOfRange) && !is_compacted(status)
}

fn failure(endpoint: &str, status: Status) -> Failure {
    match status.code() {
        _ if is_compacted(&status) => Failure::Refused(
            "the revision of the export was compacted meanwhile: stop the clients, and export to a new folder".to_owned(),
        ),
        Code::Unimplemented => {
            Failure::Usage(format!("{endpoint} does not serve etcd's API: set --endpoints to its port, usually 2379"))
        }
        Code::Internal => Failure::Unavailable(format!("{endpoint}: {}", status_message(&status))),
        _ => match read_failure(status) {
            Failure::Unavailable(why) => Failure::Unavailable(format!("{endpoint}: {why}")),
            other => other,
        },
    }
}

fn add(writer: &mut Writer, item: &Item) -> Result<(), Failure> {
    let row = item.row(0);
    writer.add(&row.key, &row.value.unwrap_or_default(), None)
}

/// Writes the leases that still exist, and notes for each one whether it does.
async fn add_leases(
    etcd: &Etcd<'_>,
    ids: impl Iterator<Item = i64>,
    known: &mut BTreeMap<i64, bool>,
    writer: &mut Writer,
) -> Result<(), Failure> {
    let mut new: Vec<_> = ids.filter(|id| *id != 0 && !known.contains_key(id)).collect();
    new.sort_unstable();
    new.dedup();
    let mut leases = stream::iter(new).map(|id| etcd.lease(id)).buffered(LEASES_AT_ONCE);
    while let Some((id, ttl)) = leases.try_next().await? {
        known.insert(id, ttl.is_some());
        ttl.map_or(Ok(()), |ttl| add(writer, &Item::Lease(id, EtcdLease { ttl, owner: Bytes::new() })))?;
    }
    Ok(())
}

pub async fn export(connection: &Connection, format: Format, folder: &Path) -> Result<ExitCode, Failure> {
    let (dialer, endpoints) = (connection.etcd_dialer()?, &connection.endpoints[..]);
    let channels = |dialer: &Dialer| endpoints.iter().map(|of| dialer.channel(of)).collect::<Result<_, _>>();
    let mut etcd =
        Etcd { endpoints, channels: channels(&dialer)?, turn: Cell::new(0), timeout: dialer.timeout };
    // Fails early if there is no etcd, because later calls wait for long.
    let first = etcd.range(RangeRequest { key: ZERO, ..RangeRequest::default() }).await?;
    let header = first.and_then(|first| first.header).unwrap_or_default();
    etcd.timeout = connection.timeout.max(DEADLINE);
    etcd.channels = channels(&dialer.with_timeout(connection.timeout.max(DEADLINE / 5)))?;

    let (mut writer, mut leases, mut keys) = (Writer::create(folder)?, BTreeMap::new(), 0);
    let list = async |channel| {
        LeaseClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES)
            .lease_leases(LeaseLeasesRequest {})
            .await
    };
    let listed = etcd.call(list).await?.leases;
    add_leases(&etcd, listed.iter().map(|lease| lease.id), &mut leases, &mut writer).await?;
    let progress = progress("{spinner} {human_pos} keys exported, {per_sec}, {elapsed}");
    let (mut next, mut limit, revision) = (Some(ZERO), PAGE_KEYS.0, header.revision);
    while let Some(key) = next.clone() {
        let request = RangeRequest { key, range_end: ZERO, limit, revision, ..RangeRequest::default() };
        let Some(page) = etcd.range(request).await? else {
            limit = (limit / 8).max(1);
            continue;
        };
        limit = if page.encoded_len() < PAGE_BYTES { limit * 2 } else { limit / 2 }.clamp(1, PAGE_KEYS.1);
        next = page.kvs.last().filter(|_| page.more).map(|last| [&last.key[..], &ZERO].concat().into());
        add_leases(&etcd, page.kvs.iter().map(|kv| kv.lease), &mut leases, &mut writer).await?;
        for KeyValue { key, create_revision, mod_revision, version, value, lease } in page.kvs {
            // A lease that has ended since the revision has taken all its keys along.
            if leases.get(&lease) != Some(&false) {
                let value = EtcdValue { value, create_revision, mod_revision, version, lease };
                add(&mut writer, &Item::Key(key, Some(value)))?;
                keys += 1;
            }
        }
        progress.set_position(keys);
    }
    let leases = writer.rows() - keys;
    writer.finish(format!("{:x}", header.cluster_id), revision.cast_unsigned())?.of_etcd().write(folder)?;
    progress.finish_and_clear();
    super::report(format, keys, leases, "as of", revision)
}
