//! Measures whether changes of the leader end leases that are renewed, or prolong those that are not.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::v1::kv_client::KvClient;
use proto::v1::{self, PutWithTtlOperation, WriteRequest, operation};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::transport::Channel;

use super::streams::{Event, Opening, first_events, only};
use super::{failed, in_time};
use crate::bed::{Bed, SETTLE};
use crate::cluster::{POLL, Ranges, Setup, System};
use crate::error::BenchError;
use crate::link::{Link, Protocol, channel, connect};
use crate::measure::millis;
use crate::targets::{Line, Target};
use crate::workload::{Answer, Operation, key};

const LEASES: usize = 30_000;
/// Leases per write.
const TOGETHER: usize = 1_000;
const TTL: Duration = Duration::from_secs(10);
/// How long leases are renewed after the kill. By then, the new leader would have ended any that it misjudges.
const AFTER_KILL: Duration = Duration::from_secs(15);
/// Time limit for a keep-alive, after which its holder tries another server.
const ATTEMPT: Duration = Duration::from_secs(1);
/// The pause before it does.
const PAUSE: Duration = Duration::from_millis(100);
/// The interval between transfers of leadership.
const TERM: Duration = Duration::from_secs(5);
/// Transfers are early by this much, so that one comes just before the lease runs out. That is the worst case,
/// because a new leader ends no lease at first.
const EARLY: Duration = Duration::from_millis(300);
const TARGET_SECONDS: f64 = 15.0;

/// Renews many leases, and kills the leader once they have outlived their first TTL.
pub async fn through_failover(setup: &Setup) -> Result<Vec<Line>, BenchError> {
    let mut bed = Bed::start(System::Ours, setup, LEASES).await?;
    let (mut client, leader) = connect_to_leader(&mut bed).await?;
    let mut addresses = bed.cluster.addresses();
    addresses.rotate_left(leader);
    let links: Arc<[Link]> =
        connect(Protocol::Batch, &addresses, bed.cluster.client_tls(), addresses.len())?.into();
    let (start, mut holders) = (Instant::now(), JoinSet::new());
    for first in (0..LEASES).step_by(TOGETHER) {
        let (numbers, renewed) = (first..first + TOGETHER, Instant::now());
        let version = grant(&mut client, numbers.clone().map(key)).await?;
        for number in numbers {
            let holder = Holder { key: key(number), version, renewed, links: Arc::clone(&links), server: 0 };
            let due = start + (TTL / 3).mul_f64(number as f64 / LEASES as f64);
            holders.spawn(holder.hold(due, start + TTL + AFTER_KILL));
        }
    }
    sleep_until(start + TTL).await;
    bed.cluster.servers[leader].kill().await;
    let gaps = in_time("the keep-alives got no answers", async { Ok(holders.join_all().await) }).await?;
    bed.cluster.stop().await;
    let lost = gaps.iter().filter(|gap| gap.is_none()).count();
    let longest = gaps.into_iter().flatten().max().unwrap_or_default();
    Ok(vec![
        Line::new(format!("{LEASES} leases of {TTL:?}, leader killed: lost"), lost as f64)
            .target(Target::AtMost(0.0)),
        Line::new(
            format!("longest time between renewals, due every {:.2?}: s", TTL / 3),
            longest.as_secs_f64(),
        ),
    ])
}

/// The client of one lease.
struct Holder {
    key: Bytes,
    version: u64,
    renewed: Instant,
    /// A link to each server, beginning with the first leader.
    links: Arc<[Link]>,
    server: usize,
}

impl Holder {
    /// Renews the lease from `due` on, for the last time after `end`. Returns the longest time between two renewals, or
    /// `None` if the lease was lost.
    async fn hold(mut self, mut due: Instant, end: Instant) -> Option<Duration> {
        let mut longest = Duration::ZERO;
        while self.renewed < end {
            sleep_until(due).await;
            if !self.renew().await {
                return None;
            }
            longest = longest.max(self.renewed.elapsed());
            (self.renewed, due) = (Instant::now(), due + TTL / 3);
        }
        Some(longest)
    }

    /// Asks one server after another until one of them says whether the lease is alive.
    async fn renew(&mut self) -> bool {
        loop {
            let mut link = self.links[self.server].clone();
            let call = link.call(Operation::KeepAlive(self.key.clone(), self.version));
            if let Ok(Ok(Answer::Alive(is_alive))) = timeout(ATTEMPT, call).await {
                return is_alive;
            }
            self.server = (self.server + 1) % self.links.len();
            sleep(PAUSE).await;
        }
    }
}

/// Watches a lease that nobody renews, while the leadership keeps moving.
pub async fn abandoned(setup: &Setup) -> Result<Vec<Line>, BenchError> {
    let mut bed = Bed::start(System::Ours, setup, 1).await?;
    let ((mut client, _), ranges) = (connect_to_leader(&mut bed).await?, Ranges::of(&bed.cluster)?);
    let (start, mut transfers) = (Instant::now(), 0);
    let after = Some(grant(&mut client, [key(0)]).await?);
    let watch = Opening { after, ..Opening::default() }.open(&bed.cluster, &[only(&key(0))]).await?.remove(0);
    let move_leadership = async {
        loop {
            sleep_until(start + TERM * (transfers + 1) - EARLY).await;
            transfer(&ranges).await?;
            transfers += 1;
        }
    };
    let events = tokio::select! {
        events = in_time("the lease did not end", first_events(watch)) => events,
        failure = move_leadership => failure,
    }?;
    let lasted = start.elapsed();
    bed.cluster.stop().await;
    if lasted < TTL || !matches!(events[..], [Event { value_bytes: None, .. }]) {
        return Err(BenchError::Wrong(format!("a lease of {TTL:?} had {events:?} after {lasted:?}")));
    }
    if transfers < 2 {
        return Err(failed(
            "TransferRange",
            format!("only {transfers} of 2 took effect before the lease ended"),
        ));
    }
    let name = format!("an abandoned lease of {TTL:?}, a new leader every {TERM:?}: s until it ends");
    Ok(vec![Line::new(name, lasted.as_secs_f64()).target(Target::AtMost(TARGET_SECONDS))])
}

/// Hands the only range to another leader, and waits until that has taken over.
async fn transfer(ranges: &Ranges) -> Result<(), BenchError> {
    let range = async || ranges.list().await?.pop().ok_or_else(|| failed("ListRanges", "there is no range"));
    let before = range().await?;
    ranges.transfer(before.id).await?;
    while [0, before.leader].contains(&range().await?.leader) {
        sleep(POLL).await;
    }
    Ok(())
}

/// Returns a client of the leader, and the leader's index.
async fn connect_to_leader(bed: &mut Bed) -> Result<(KvClient<Channel>, usize), BenchError> {
    // A new cluster refuses writes until its members have agreed on a version.
    sleep(SETTLE).await;
    let leader = bed.cluster.settled().await?;
    Ok((KvClient::new(channel(&bed.cluster.addresses()[leader], bed.cluster.client_tls())?), leader))
}

/// Begins a lease for each key. Returns their version.
async fn grant(
    client: &mut KvClient<Channel>,
    keys: impl IntoIterator<Item = Bytes>,
) -> Result<u64, BenchError> {
    let put = |key| {
        let put = PutWithTtlOperation { key, value: Bytes::new(), ttl_millis: millis(TTL) };
        v1::Operation { kind: Some(operation::Kind::PutWithTtl(put)) }
    };
    let request = WriteRequest { operations: keys.into_iter().map(put).collect(), ..WriteRequest::default() };
    Ok(client.write(request).await.map_err(|status| failed("putting leases", status))?.into_inner().timestamp)
}
