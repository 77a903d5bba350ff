//! A load of transactions: clients move money between accounts, while an auditor adds them up on every node.

mod audit;
mod books;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::TryStreamExt;
use futures_util::future::join_all;
use kvcluster::{Client, Error, Scan};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

pub use books::{ACCOUNTS, account};
use books::{PREFIX, Transfer, check_transfers, number};

use crate::load::say_progress;

const CLIENTS: u32 = 8;
/// Pause of a client between two transfers, which leaves CPU time for Kubernetes.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of transfers per client, so that they fit in memory.
const MOST: u32 = 50_000;
/// Time limit for a transfer, including retries.
const DEADLINE: Duration = Duration::from_secs(15);

/// The result of a bank.
#[derive(Debug, Serialize, Deserialize)]
pub struct BankReport {
    /// Acknowledged transfers.
    pub transfers: usize,
    /// Transfers that failed after all retries and were not executed.
    pub failed: usize,
    /// Transfers with an unknown outcome.
    pub unknown: usize,
    /// The number of snapshots of all accounts that each node answered.
    pub snapshots: BTreeMap<u64, u64>,
    /// The violation that the checks found, if any.
    pub violation: Option<String>,
}

/// Makes transfers until `stop` turns true, then checks that each was executed once.
///
/// # Errors
/// Fails if the cluster cannot be reached at the start or read at the end.
pub async fn run(endpoints: Vec<String>, stop: watch::Receiver<bool>) -> Result<BankReport, Error> {
    let client = Client::builder(endpoints).deadline(DEADLINE).connect().await?;
    let written = Arc::new(AtomicU64::new(0));
    let progress = tokio::spawn(say_progress(Arc::clone(&written)));
    let clients = join_all((0..CLIENTS).map(|name| keep_transferring(&client, name, &written, &stop)));
    let (transfers, audited) = tokio::join!(clients, audit::keep_auditing(&client, &stop));
    progress.abort();
    let transfers = transfers.concat();
    let row = |row: kvcluster::Row| proto::v1::Row { key: row.key, value: row.value, ..Default::default() };
    let rows: Vec<_> = client.pages(Scan::prefix(PREFIX)).rows().map_ok(row).try_collect().await?;
    let count = |is_done| transfers.iter().filter(|transfer| transfer.is_done == is_done).count();
    Ok(BankReport {
        transfers: count(Some(true)),
        failed: count(Some(false)),
        unknown: count(None),
        snapshots: audited.clone().unwrap_or_default(),
        violation: audited.and(check_transfers(&rows, &transfers)).err(),
    })
}

async fn keep_transferring(
    client: &Client,
    name: u32,
    written: &AtomicU64,
    stop: &watch::Receiver<bool>,
) -> Vec<Transfer> {
    let mut transfers = Vec::new();
    for count in (0..MOST).take_while(|_| !*stop.borrow()) {
        let (from, amount) = (rand::random_range(0..ACCOUNTS), rand::random_range(1..=100));
        let to = (from + rand::random_range(1..ACCOUNTS)) % ACCOUNTS;
        let receipt = format!("{PREFIX}receipt/{name}/{count}");
        let transfer = Transfer { receipt, from, to, amount, is_done: None };
        let is_done = match execute(client, &transfer).await {
            Ok(()) => {
                written.fetch_add(1, Ordering::Relaxed);
                Some(true)
            }
            Err(error) => {
                println!("{}: {error}", transfer.receipt);
                (!error.outcome_unknown()).then_some(false)
            }
        };
        transfers.push(Transfer { is_done, ..transfer });
        tokio::time::sleep(PAUSE).await;
    }
    transfers
}

async fn execute(client: &Client, transfer: &Transfer) -> Result<(), Error> {
    client
        .transaction(async |transaction| {
            for (key, change) in transfer.changes() {
                let before = transaction.get(key.clone()).await?.map_or(Ok(0), |value| number(&value));
                let before = before.map_err(|message| Error::Invalid { message })?;
                transaction.put(key, (before + change).to_string());
            }
            Ok(())
        })
        .await
        .map(drop)
}
