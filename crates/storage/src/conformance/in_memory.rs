//! Runs the suites against the in-memory models.

use raft::{LogIndex, RangeId};

use super::{EngineHarness, LogHarness};
use crate::engine::{Engine, EngineError};
use crate::log_store::{LogBatch, LogStoreError};
use crate::memory::{Choose, MemoryEngine, MemoryLogStore};

#[derive(Default)]
pub(super) struct Memory<T>(pub(super) T);

impl EngineHarness for Memory<MemoryEngine> {
    type Engine = MemoryEngine;

    fn open(&mut self) -> Result<MemoryEngine, EngineError> {
        Ok(self.0.clone())
    }

    fn crash(&mut self, choose: Choose<'_>) {
        let batches = choose(self.0.unflushed() + 1);
        self.0.flush_oldest(batches);
        self.0.crash(choose);
    }

    fn damage(&mut self, choose: Choose<'_>) -> bool {
        damage_any(&self.0, choose)
    }
}

impl LogHarness for Memory<MemoryLogStore> {
    type Store = MemoryLogStore;

    fn open(&mut self) -> Result<MemoryLogStore, LogStoreError> {
        Ok(self.0.clone())
    }

    fn crash(&mut self, store: MemoryLogStore, choose: Choose<'_>) {
        store.crash(choose);
    }

    fn crash_during(&mut self, store: MemoryLogStore, batch: &LogBatch, choose: Choose<'_>) {
        store.begin(batch.clone()).expect("the batch is valid");
        store.crash(choose);
    }

    fn damage(&mut self, range: RangeId, index: LogIndex) -> bool {
        self.0.damage(range, index)
    }

    fn lose(&mut self, range: RangeId, index: LogIndex) -> bool {
        self.0.lose(range, index)
    }
}

/// Damages the value of a random key.
pub(super) fn damage_any(engine: &MemoryEngine, choose: Choose<'_>) -> bool {
    let content = super::engine::content(&engine.view()).expect("no value is damaged yet");
    let key = content.keys().nth(choose(content.len().max(1)));
    key.is_some_and(|key| engine.damage(key))
}

#[test]
fn the_memory_engine_conforms() {
    for seed in 0..60 {
        super::engine(Memory::<MemoryEngine>::default, seed, 600).expect("the in-memory engine");
        super::engine_damage(Memory::<MemoryEngine>::default, seed, 10)
            .expect("damage to the in-memory engine");
        super::tables(Memory::<MemoryEngine>::default, seed, 4).expect("tables between in-memory engines");
    }
}

#[test]
fn the_memory_log_store_conforms() {
    for seed in 0..60 {
        super::log_store(Memory::<MemoryLogStore>::default, seed, 400).expect("the in-memory log store");
        super::log_damage(Memory::<MemoryLogStore>::default, seed, 10)
            .expect("damage to the in-memory log store");
    }
}
