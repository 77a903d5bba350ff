//! Measures loads that leave a deleted key with every use, and then scan the same span again.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{Args, ValueEnum};
use etcd_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use etcd_proto::etcdserverpb::request_op::Request;
use etcd_proto::etcdserverpb::response_op::Response;
use etcd_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse, PutRequest, RangeRequest,
    RequestOp, TxnRequest, TxnResponse,
};
use futures_util::future::try_join_all;
use kvcluster::{Client, Scan};
use serde::Serialize;

use crate::arguments::{Servers, above_zero, listed, positive};
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::{BenchError, failed};
use crate::json::save;
use crate::link::Wire;

const JOB: &[u8] = &[b'j'; 256];
const LEASE_SECONDS: i64 = 60;

/// Settings of the `queues` command.
#[derive(Debug, Args)]
pub struct QueuesOptions {
    #[command(flatten)]
    pub servers: Servers,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "jobs,locks", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Systems to measure. etcd only takes locks.
    #[arg(long, value_delimiter = ',', default_value = "ours", value_parser = listed::<System>())]
    systems: Vec<System>,
    /// Path of another kv-node to compare with.
    #[arg(long)]
    other: Option<PathBuf>,
    /// Number of clients. Each has a queue or a lock of its own.
    #[arg(long, default_value_t = 4, value_parser = positive)]
    clients: usize,
    /// Minutes per load and program.
    #[arg(long, default_value_t = 2.0, value_parser = above_zero)]
    minutes: f64,
    /// Seconds between two lines.
    #[arg(long, default_value_t = 10.0, value_parser = above_zero)]
    interval: f64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Part {
    /// Put a job, scan for the first one, and delete it, with the Rust client.
    Jobs,
    /// Grant a lease, take a lock as etcd's clients do, and revoke the lease.
    Locks,
}

#[derive(Debug, Serialize)]
struct Run {
    part: Part,
    side: String,
    /// Uses per second in each interval.
    rates: Vec<f64>,
}

impl QueuesOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, a call fails, or a scan finds the wrong key.
    pub async fn run(&self, setup: &Setup) -> Result<(), BenchError> {
        if setup.tls.is_some() && self.only.contains(&Part::Jobs) {
            return Err(BenchError::Unable("jobs are not measured with TLS: add --only locks".to_owned()));
        }
        let (sides, mut runs) = (setup.sides(&self.systems, self.other.clone()), Vec::new());
        for &part in &self.only {
            for (side, system, setup) in &sides {
                if (part, *system) != (Part::Jobs, System::Etcd) {
                    say!("\n{part:?}, {side}");
                    runs.push(Run {
                        part,
                        side: side.clone(),
                        rates: self.measure(part, *system, setup).await?,
                    });
                    save(self.servers.common.json.as_deref(), &runs)?;
                }
            }
        }
        Ok(())
    }

    async fn measure(&self, part: Part, system: System, setup: &Setup) -> Result<Vec<f64>, BenchError> {
        let keys = setup.ranges;
        let mut bed = match part {
            Part::Jobs => Bed::start(system, setup, keys).await?,
            Part::Locks => Bed::start_as_etcd(system, setup, keys).await?,
        };
        let leader = bed.cluster.settled().await?;
        let address = bed.cluster.addresses()[leader].clone();
        let rates = match part {
            Part::Jobs => {
                let client = Client::connect([address]).await.map_err(|error| failed("connecting", error))?;
                self.rates(async |queue, number| take_job(&client, queue, number).await).await
            }
            Part::Locks => {
                let wire = Wire::new(&address, bed.cluster.client_tls())?;
                self.rates(async |lock, _| take_lock(&wire, lock).await).await
            }
        };
        bed.cluster.alive()?;
        bed.cluster.stop().await;
        rates
    }

    /// Lets each client call `work` again and again, with its own number and that of the call.
    async fn rates(
        &self,
        work: impl AsyncFn(usize, u64) -> Result<(), BenchError>,
    ) -> Result<Vec<f64>, BenchError> {
        let (start, mut calls, mut rates) = (Instant::now(), vec![0; self.clients], Vec::new());
        while rates.is_empty() || start.elapsed().as_secs_f64() < 60.0 * self.minutes {
            let (begun, before) = (Instant::now(), calls.iter().sum::<u64>());
            let run = async |(client, calls): (usize, &mut u64)| {
                while begun.elapsed() < Duration::from_secs_f64(self.interval) {
                    work(client, *calls).await?;
                    *calls += 1;
                }
                Ok::<_, BenchError>(())
            };
            try_join_all(calls.iter_mut().enumerate().map(run)).await?;
            let rate = (calls.iter().sum::<u64>() - before) as f64 / begun.elapsed().as_secs_f64();
            rates.push(rate);
            say!(
                "{:5.0} s {rate:7.0} uses/s  {:.2}x the first",
                start.elapsed().as_secs_f64(),
                rate / rates[0]
            );
        }
        Ok(rates)
    }
}

async fn take_job(client: &Client, queue: usize, number: u64) -> Result<(), BenchError> {
    let key = Bytes::from(format!("jobs/{queue}/{number:020}"));
    client.put(key.clone(), JOB).await.map_err(|error| failed("adding a job", error))?;
    let (mut pages, mut first) = (client.pages(Scan::prefix(format!("jobs/{queue}/")).limit(1)), None);
    while first.is_none()
        && let Some(page) = pages.next().await.map_err(|error| failed("finding a job", error))?
    {
        first = page.rows.into_iter().next().map(|row| row.key);
    }
    check_first(first, &key)?;
    client.delete(key).await.map(drop).map_err(|error| failed("deleting a job", error))
}

async fn take_lock(wire: &Wire, lock: usize) -> Result<(), BenchError> {
    let grant = LeaseGrantRequest { ttl: LEASE_SECONDS, id: 0 };
    let granted = wire.call::<LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", &grant).await;
    let lease = granted.map_err(|kind| failed("granting a lease", kind))?.id;
    let key = Bytes::from(format!("locks/{lock}/{lease:x}"));
    let holder = RangeRequest {
        key: format!("locks/{lock}/").into(),
        range_end: format!("locks/{lock}0").into(),
        limit: 1,
        sort_order: SortOrder::Ascend.into(),
        sort_target: SortTarget::Create.into(),
        ..RangeRequest::default()
    };
    let put = PutRequest { key: key.clone(), lease, ..PutRequest::default() };
    let success = [Request::RequestPut(put), Request::RequestRange(holder)];
    let success = success.map(|request| RequestOp { request: Some(request) }).into();
    let txn = TxnRequest { success, ..TxnRequest::default() };
    let taken = wire.call::<TxnResponse>("/etcdserverpb.KV/Txn", &txn).await;
    let first =
        match taken.map_err(|kind| failed("taking a lock", kind))?.responses.pop().and_then(|of| of.response)
        {
            Some(Response::ResponseRange(read)) => read.kvs.into_iter().next().map(|pair| pair.key),
            _ => None,
        };
    check_first(first, &key)?;
    let revoke = LeaseRevokeRequest { id: lease };
    let revoked = wire.call::<LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke", &revoke).await;
    revoked.map(drop).map_err(|kind| failed("revoking a lease", kind))
}

fn check_first(found: Option<Bytes>, key: &Bytes) -> Result<(), BenchError> {
    match found {
        Some(found) if found == key => Ok(()),
        found => Err(BenchError::Wrong(format!("a scan found {found:?} instead of {key:?}"))),
    }
}
