//! Imports that are interrupted, and whose last write arrives much later.

use std::cell::RefCell;

use backup::Error;
use backup::import::{Change, Import, Target};
use backup::worker::Wanted;
use bytes::Bytes;
use proto::admin::v1::KeySpan;

use crate::bucket::{Bucket, Faults};
use crate::cluster::Model;
use crate::{Checked, Keys};

/// The key and the version of a condition, and the changes.
type Write = (Bytes, u64, Vec<Change>);

struct Delaying {
    /// The keys, and the last version.
    state: RefCell<(Keys, u64)>,
    /// The writes of dead workers that are still on their way.
    delayed: RefCell<Vec<Write>>,
    faults: Faults,
}

impl Delaying {
    fn apply(&self, (key, version, changes): Write) -> Option<u64> {
        let (keys, clock) = &mut *self.state.borrow_mut();
        if keys.get(&key).map_or(0, |(version, _)| *version) != version {
            return None;
        }
        *clock += 1;
        for (key, value) in changes {
            match value {
                Some(value) => keys.insert(key, (*clock, value)),
                None => keys.remove(&key),
            };
        }
        Some(*clock)
    }
}

impl Target for Delaying {
    async fn get(&self, key: Bytes) -> Result<Option<(Bytes, u64)>, Error> {
        Ok(self.state.borrow().0.get(&key).map(|(version, value)| (value.clone(), *version)))
    }

    async fn is_empty(&self, prefix: Bytes) -> Result<bool, Error> {
        Ok(!self.state.borrow().0.keys().any(|key| key.starts_with(&prefix)))
    }

    async fn write(&self, key: Bytes, version: u64, changes: Vec<Change>) -> Result<Option<u64>, Error> {
        let is_last = changes == [(key.clone(), None)];
        if !is_last && self.faults.strike() {
            self.delayed.borrow_mut().push((key, version, changes));
            return Err(Error::Cluster("a fault".into()));
        }
        // The worst moment for the others is just before the end.
        for write in self.delayed.borrow_mut().extract_if(.., |_| is_last) {
            self.apply(write);
        }
        Ok(self.apply((key, version, changes)))
    }
}

pub async fn check(seed: u64) -> Checked {
    let faults = Faults::new(seed);
    let (cluster, (_, storage)) = (Model::new(seed, &faults), Bucket::open(&faults));
    for _ in 0..3 {
        cluster.worker(&storage).run(Wanted::Changes).await.map_err(|error| error.to_string())?;
    }
    let catalog = storage.catalog(None).await.unwrap();
    let branch = catalog.branches().pop().unwrap();
    let chain = branch.chain(branch.head.timestamp).unwrap().load(&storage).await.unwrap();
    let target = Delaying { state: RefCell::default(), delayed: RefCell::default(), faults: faults.clone() };
    let open = || Import::open(&target, KeySpan { start: "a/".into(), end: "a0".into() }, "copy/".into());
    faults.set_chance(0.1);
    while open().await.unwrap().run(&storage, &chain, |_| {}).await.is_err() {}

    let (all, imported) = (cluster.keys_at(chain.timestamp), target.state.borrow().0.clone());
    let expected = all
        .iter()
        .filter_map(|(key, (_, value))| Some(([b"copy/", key.strip_prefix(b"a/")?].concat(), value)));
    if !expected.eq(imported.iter().map(|(key, (_, value))| (key.to_vec(), value))) {
        return Err("the imported keys differ from the history".to_owned());
    }
    assert!(imported.is_empty() || matches!(open().await, Err(Error::Occupied(_))));
    Ok(())
}

#[tokio::test]
async fn an_import_is_not_resumed_from_a_later_base() {
    let faults = Faults::new(0);
    let (cluster, (_, storage)) = (Model::new(0, &faults), Bucket::open(&faults));
    for _ in 0..2 {
        cluster.worker(&storage).run(Wanted::Base).await.unwrap();
    }
    let catalog = storage.catalog(None).await.unwrap();
    let branch = catalog.branches().pop().unwrap();
    let [earlier, later] =
        [0, 1].map(|at| branch.chain_from(branch.bases[at], branch.head.timestamp).unwrap());
    let (earlier, later) = (earlier.load(&storage).await.unwrap(), later.load(&storage).await.unwrap());
    let target = Delaying { state: RefCell::default(), delayed: RefCell::default(), faults: faults.clone() };
    let open = || Import::open(&target, KeySpan::default(), "copy/".into());
    open().await.unwrap().run(&storage, &earlier, |_| faults.set_chance(1.0)).await.unwrap_err();
    assert!(matches!(open().await.unwrap().pieces(&later), Err(Error::Occupied(_))));
}
