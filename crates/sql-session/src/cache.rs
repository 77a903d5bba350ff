//! The statements that the sessions of a gateway have used lately, by their database and their text.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use sql_types::{Oid, Type};

use crate::lock;
use crate::mutant::{Mutant, planted};
use crate::statement::{Planned, Tree};

/// How many plans are kept for one text. They differ in their search paths or in the types of their parameters.
const VARIANTS: usize = 8;

/// What a text is known to be.
#[derive(Clone)]
pub(crate) enum Entry {
    /// `BEGIN`, `COMMIT` or the like.
    Control(Arc<Tree>),
    /// A query or a write, with the types of the parameters that each plan was asked for.
    Plans(Arc<[(Vec<Type>, Arc<Planned>)]>),
}

impl Entry {
    fn bytes(&self) -> usize {
        match self {
            Self::Control(tree) => tree.bytes,
            Self::Plans(plans) => plans.iter().map(|(_, planned)| planned.bytes).sum(),
        }
    }
}

type Generation = BTreeMap<Oid, BTreeMap<Arc<str>, Entry>>;

/// Entries are added to the young generation, and move there when they are used. When it is full, it replaces the old.
#[derive(Default)]
struct Generations {
    young: Generation,
    young_bytes: usize,
    old: Generation,
}

pub(crate) struct Cache {
    generations: Mutex<Generations>,
    generation_bytes: usize,
}

impl Cache {
    pub fn new(bytes: usize) -> Self {
        Self { generations: Mutex::default(), generation_bytes: bytes / 2 }
    }

    pub fn get(&self, database: Oid, text: &str) -> Option<Entry> {
        let database = if planted(Mutant::DatabasesSharePlans) { 0 } else { database };
        let mut generations = lock(&self.generations);
        if let Some(entry) = generations.young.get(&database).and_then(|texts| texts.get(text)) {
            return Some(entry.clone());
        }
        let entry = generations.old.get_mut(&database)?.remove(text)?;
        drop(generations);
        self.put(database, text, entry.clone());
        Some(entry)
    }

    pub fn put(&self, database: Oid, text: &str, entry: Entry) {
        let database = if planted(Mutant::DatabasesSharePlans) { 0 } else { database };
        // One large statement must not push out all others.
        let bytes = text.len() + entry.bytes();
        if bytes > self.generation_bytes / 8 {
            return;
        }
        let mut guard = lock(&self.generations);
        let generations = &mut *guard;
        let replaced = generations.young.entry(database).or_default().insert(text.into(), entry);
        generations.young_bytes += bytes;
        generations.young_bytes -= replaced.map_or(0, |entry| text.len() + entry.bytes());
        if generations.young_bytes > self.generation_bytes {
            generations.young_bytes = 0;
            let evicted = std::mem::replace(&mut generations.old, std::mem::take(&mut generations.young));
            // Freeing thousands of plans takes a while, for which other sessions need not wait.
            drop(guard);
            drop(evicted);
        }
    }

    /// Adds a plan, in place of the one for the same text, types and search path.
    pub fn add_plan(&self, database: Oid, text: &str, types: &[Type], planned: &Arc<Planned>) {
        let mut plans = vec![(types.to_vec(), planned.clone())];
        if let Some(Entry::Plans(known)) = self.get(database, text) {
            let is_other =
                |asked: &[Type], other: &Planned| asked != types || other.search_path != planned.search_path;
            plans.extend(known.iter().filter(|(asked, other)| is_other(asked, other)).cloned());
            // A plan with a temporary schema serves only one session, so it gives way first.
            plans[1..].sort_by_key(|(_, other)| other.search_path.temporary.is_some());
            plans.truncate(VARIANTS);
        }
        self.put(database, text, Entry::Plans(plans.into()));
    }
}
