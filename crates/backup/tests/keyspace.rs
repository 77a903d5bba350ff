//! A model of the etcd keyspace, which knows its whole history. It has one lease at a time.

use std::collections::BTreeMap;

use backup::storage::Storage;
use backup::{Chain, Error};
use bytes::Bytes;
use proto::admin::v1::{DescribeEtcdResponse, EtcdPage, ReadEtcdChangesResponse};
use proto::backup::v1::Row;

use crate::Checked;

const PAGE: usize = 5;

type Values = BTreeMap<Bytes, Bytes>;

#[derive(Clone, Default)]
pub struct Keyspace {
    /// Every change, oldest first. The first has revision 2.
    history: Vec<Row>,
    /// The revision at which the last import has begun a new history, or 0.
    first: i64,
}

fn values<'a>(rows: impl Iterator<Item = &'a Row>) -> Values {
    let newest: BTreeMap<_, _> = rows.map(|row| (&row.key, &row.value)).collect();
    newest.into_iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect()
}

impl Keyspace {
    pub fn change(&mut self, key: Bytes, version: u64, value: Option<Bytes>) {
        self.history.push(Row { key, version, value, ttl_millis: 0 });
    }

    /// Makes a change that no reader of changes gets to see. The next revision ends the import, and changes nothing.
    pub fn import(&mut self, key: Bytes, version: u64) {
        (0..2).for_each(|_| self.change(key.clone(), version, Some("imported".into())));
        self.first = self.revision_at(version);
    }

    fn oldest(&self) -> i64 {
        (self.first - 1).max(0)
    }

    fn revision_at(&self, timestamp: u64) -> i64 {
        1 + self.history.partition_point(|row| row.version <= timestamp) as i64
    }

    fn at(&self, revision: i64) -> Values {
        values(self.history[..revision as usize - 1].iter())
    }

    fn check_kept(&self, revision: i64) -> Result<(), Error> {
        if revision < self.oldest() { Err(Error::TooOld) } else { Ok(()) }
    }

    pub fn describe(&self, timestamp: u64) -> DescribeEtcdResponse {
        let revision = Some(self.revision_at(timestamp).max(self.first)).filter(|revision| *revision > 1);
        let lease = Row { key: "lease".into(), value: Some(Bytes::new()), ..Row::default() };
        DescribeEtcdResponse {
            revision: revision.unwrap_or(0),
            oldest: self.oldest(),
            importing: false,
            leases: revision.map(|_| lease).into_iter().collect(),
        }
    }

    pub fn scan(&self, revision: i64, start: &Bytes) -> Result<EtcdPage, Error> {
        self.check_kept(revision)?;
        let row = |(key, value)| Row { key, value: Some(value), ..Row::default() };
        let mut rows = self.at(revision).split_off(start).into_iter().map(row);
        Ok(EtcdPage { rows: rows.by_ref().take(PAGE).collect(), resume: rows.next().map(|next| next.key) })
    }

    pub fn changes(&self, after: i64, until: i64) -> Result<ReadEtcdChangesResponse, Error> {
        self.check_kept(after)?;
        let reached = until.min(after + PAGE as i64);
        Ok(ReadEtcdChangesResponse {
            rows: self.history[after as usize - 1..reached as usize - 1].into(),
            reached,
        })
    }

    /// Checks the rows that a restore would load.
    pub async fn compare(&self, storage: &Storage, chain: &Chain) -> Checked {
        let mut rows = Vec::new();
        for piece in chain.etcd_pieces() {
            for block in storage.read(&piece).await.map_err(|error| error.to_string())? {
                rows.extend(block.map_err(|error| error.to_string())?);
            }
        }
        rows.sort_by(|one, other| (one.version, &one.key).cmp(&(other.version, &other.key)));
        if !rows.is_sorted_by(|one, next| (one.version, &one.key) != (next.version, &next.key)) {
            return Err("a row of the etcd keyspace comes twice, which spoils the digest".to_owned());
        }
        let (mut restored, timestamp) = (values(rows.iter()), chain.etcd_timestamp());
        let has_lease = restored.remove(&b"lease"[..]).is_some();
        let is_early = timestamp < chain.timestamp && self.first == 0;
        if is_early || !has_lease && !restored.is_empty() || self.at(self.revision_at(timestamp)) != restored
        {
            return Err(format!("the etcd keyspace at {} differs from the history", chain.timestamp));
        }
        Ok(())
    }
}
