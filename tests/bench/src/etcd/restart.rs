//! Restarts one server after another, under puts, a watch and leases, and counts what is lost.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use etcd_proto::etcdserverpb::kv_client::KvClient;
use etcd_proto::etcdserverpb::lease_client::LeaseClient;
use etcd_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest, RangeRequest};
use futures_util::{StreamExt, stream};
use tokio::time::{sleep, timeout};
use tonic::Status;
use tonic::transport::Channel;

use super::{EtcdOptions, filled};
use crate::bed::Bed;
use crate::cluster::{Cluster, POLL, Setup, System};
use crate::error::{BenchError, failed};
use crate::link::{EtcdLink, Link, Protocol, Wire, channel};
use crate::load::{Load, run_during};
use crate::measure::Measured;
use crate::targets::{Line, Target};
use crate::watch::{Readers, resuming};

/// The leases have the ids from 1 to this.
const LEASES: i64 = 100;
const TTL: Duration = Duration::from_secs(10);
/// Time limit for renewing them, after which another server is tried.
const ATTEMPT: Duration = Duration::from_secs(1);
/// Each lease has one key between these, outside of the watched ones.
const LEASED: [&str; 2] = ["lease/", "lease0"];

pub async fn measure(options: &EtcdOptions, setup: &Setup, load: &Load) -> Result<Vec<Line>, BenchError> {
    let load = Load { rate: Some(options.restart_rate), scatter: false, ..load.clone() };
    let mut sides = Vec::new();
    for system in [System::Ours, System::Etcd] {
        let mut bed = filled(system, setup, options.keys, load.seed).await?;
        sides.push(losses(&mut bed, &load).await?);
        bed.cluster.stop().await;
    }
    let line = |name: &str, figure: fn(&Losses) -> f64| {
        Line::new(format!("rolling restart: {name}"), figure(&sides[0])).beside(figure(&sides[1]))
    };
    Ok(vec![
        line("failed writes", |side| side.puts.errors() as f64).target(Target::AtMost(0.0)),
        line("lost leases", |side| side.leases as f64).target(Target::AtMost(0.0)),
        line("events, of which none is lost or repeated", |side| side.events as f64),
        line("longest time without a write: ms", |side| side.puts.longest_gap_millis as f64),
    ])
}

struct Losses {
    puts: Measured,
    leases: i64,
    /// The events that arrived. A lost one is an error.
    events: usize,
}

async fn losses(bed: &mut Bed, load: &Load) -> Result<Losses, BenchError> {
    let connect = |address: &String| channel(address, bed.cluster.client_tls());
    let channels = bed.cluster.addresses().iter().map(connect).collect::<Result<Vec<_>, _>>()?;
    let revision = grant(&channels[0]).await.map_err(|status| failed("granting leases", status))?;
    let (readers, links) = (Readers::of([resuming(&bed.cluster, revision)?], 1), links(&bed.cluster)?);
    let work = async {
        bed.keys.journal.open();
        let rolling = roll(&mut bed.cluster, load.measure);
        let (outcome, rolled) = run_during(rolling, links, Arc::clone(&bed.keys), load, &[]).await;
        rolled?;
        let puts = Measured::of(Protocol::Etcd, &outcome, 0);
        say!("  {:?} {}", bed.cluster.system, puts.line());
        let events = readers.finish(&bed.keys.journal.close()).await?.deliveries();
        let alive = leased_keys(&channels[0]).await.map_err(|status| failed("counting leases", status))?;
        Ok(Losses { puts, leases: LEASES - alive, events })
    };
    tokio::select! {
        losses = work => losses,
        never = keep_alive(&channels) => match never {},
    }
}

/// Returns a link to each server, on which the others stand in for it.
fn links(cluster: &Cluster) -> Result<Vec<Link>, BenchError> {
    let connect = |address: &String| Wire::new(address, cluster.client_tls());
    let wires = cluster.addresses().iter().map(connect).collect::<Result<Vec<_>, _>>()?;
    let from = |first| Link::Etcd(EtcdLink::new([&wires[first..], &wires[..first]].concat()));
    Ok((0..wires.len()).map(from).collect())
}

async fn roll(cluster: &mut Cluster, pause: Duration) -> Result<(), BenchError> {
    for server in 0..cluster.servers.len() {
        cluster.servers[server].stop().await;
        cluster.servers[server].restart()?;
        cluster.settled().await?;
        sleep(pause).await;
    }
    Ok(())
}

/// Grants the leases, and gives each a key. Returns the revision after that.
async fn grant(channel: &Channel) -> Result<u64, Status> {
    let (mut leases, mut keys) = (LeaseClient::new(channel.clone()), KvClient::new(channel.clone()));
    let mut revision = 0;
    for id in 1..=LEASES {
        leases.lease_grant(LeaseGrantRequest { id, ttl: TTL.as_secs().cast_signed() }).await?;
        let put = PutRequest { key: format!("{}{id}", LEASED[0]).into(), lease: id, ..PutRequest::default() };
        revision = keys.put(put).await?.into_inner().header.unwrap_or_default().revision;
    }
    Ok(revision.cast_unsigned())
}

async fn leased_keys(channel: &Channel) -> Result<i64, Status> {
    let [key, range_end] = LEASED.map(Bytes::from);
    let request = RangeRequest { key, range_end, count_only: true, ..RangeRequest::default() };
    Ok(KvClient::new(channel.clone()).range(request).await?.into_inner().count)
}

/// Renews the leases three times per TTL, as etcd's own client does.
async fn keep_alive(channels: &[Channel]) -> Infallible {
    loop {
        for channel in channels {
            let is_renewed = matches!(timeout(ATTEMPT, renew(channel)).await, Ok(Ok(())));
            sleep(if is_renewed { TTL / 3 } else { POLL }).await;
        }
    }
}

async fn renew(channel: &Channel) -> Result<(), Status> {
    let requests = stream::iter(1..=LEASES).map(|id| LeaseKeepAliveRequest { id });
    let mut responses = LeaseClient::new(channel.clone()).lease_keep_alive(requests).await?.into_inner();
    for _ in 0..LEASES {
        responses.message().await?.ok_or_else(|| Status::unavailable("the stream ended"))?;
    }
    Ok(())
}
