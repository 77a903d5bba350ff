//! One client of the bank. Its calls and retries are the same for every system.

use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::{Balance, Transfer};
use crate::link::{Failure, Link, Links};
use crate::load::DEADLINE;
use crate::workload::{Answer, Operation, key};

const LATE: Failure = "no answer in time";

/// A client.
pub struct Teller<'a> {
    pub links: &'a Links,
    /// Differs from that of all other clients.
    pub number: usize,
    /// Whether etcd reads both accounts in one call.
    pub prefetch: bool,
}

impl Teller<'_> {
    /// Moves money, and starts over after each conflict. Returns how long the successful commit took.
    pub async fn transfer(
        &self,
        [from, to]: [usize; 2],
        amount: i64,
        on_conflict: impl Fn(),
    ) -> Result<Duration, Failure> {
        let mut first = None;
        loop {
            let [payer, payee] = self.balances(from, to).await?;
            let (age, id) = (*first.get_or_insert(payer.snapshot), self.number as u64);
            let transfer = Transfer { read: [(key(from), payer), (key(to), payee)], amount, age, id };
            let start = Instant::now();
            // The leader of the lowest key coordinates.
            match self.call(from.min(to), Operation::Commit(Box::new(transfer))).await? {
                Answer::Written(_) => return Ok(start.elapsed()),
                Answer::Conflict => on_conflict(),
                _ => return Err("malformed answer"),
            }
        }
    }

    /// Sends an operation to the leader of an account.
    pub async fn call(&self, account: usize, operation: Operation) -> Result<Answer, Failure> {
        timeout(DEADLINE, self.link(account).clone().call(operation)).await.unwrap_or(Err(LATE))
    }

    async fn balances(&self, from: usize, to: usize) -> Result<[Balance; 2], Failure> {
        if self.prefetch
            && let Link::Etcd(link) = self.link(from)
        {
            return timeout(DEADLINE, link.balances([key(from), key(to)])).await.unwrap_or(Err(LATE));
        }
        let payer = self.balance(from, None).await?;
        Ok([payer, self.balance(to, Some(payer.snapshot)).await?])
    }

    async fn balance(&self, account: usize, snapshot: Option<u64>) -> Result<Balance, Failure> {
        match self.call(account, Operation::Balance(key(account), snapshot)).await? {
            Answer::Balance(balance) => Ok(balance),
            _ => Err("malformed answer"),
        }
    }

    fn link(&self, account: usize) -> &Link {
        let links = self.links.of(account);
        &links[self.number % links.len()]
    }
}
