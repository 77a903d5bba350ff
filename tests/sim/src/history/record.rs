//! Records of client operations and their outcomes.

use thiserror::Error;

/// An operation on one key. Each written value is unique; `None` stands for an absent key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Sets the key.
    Write {
        /// The new value.
        value: u64,
    },
    /// Sets the key if it holds the expected value.
    CompareAndSet {
        /// The expected value.
        expected: Option<u64>,
        /// The new value.
        new: u64,
    },
    /// Reads the key.
    Read,
    /// Removes the key.
    Delete,
}

impl Operation {
    /// Returns the value that the operation leaves behind if it takes effect.
    #[must_use]
    pub fn written(self) -> Option<u64> {
        match self {
            Operation::Write { value } | Operation::CompareAndSet { new: value, .. } => Some(value),
            Operation::Read | Operation::Delete => None,
        }
    }
}

/// The outcome of an operation, as far as the client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The write or the delete took effect.
    Written,
    /// The compare-and-set matched and took effect.
    Swapped,
    /// The compare-and-set did not match.
    CasFailed {
        /// The value that it found.
        actual: Option<u64>,
    },
    /// The value that the read returned.
    Value(Option<u64>),
    /// The operation definitely did not take effect.
    Failed,
    /// The operation may take effect at any time, or never.
    Unknown,
}

/// One operation of a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Record {
    /// The client.
    pub client: u32,
    /// The key.
    pub key: u64,
    /// The operation.
    pub operation: Operation,
    /// When it was invoked: a time, or the number of an event.
    pub invoked: u64,
    /// When the client learned the outcome; `None` if it never did.
    pub completed: Option<u64>,
    /// The outcome.
    pub outcome: Outcome,
}

impl Record {
    /// Returns the value that the key held when the operation took effect, if the outcome reveals it.
    #[must_use]
    pub fn observed(&self) -> Option<Option<u64>> {
        match (self.operation, self.outcome) {
            (_, Outcome::Value(found) | Outcome::CasFailed { actual: found }) => Some(found),
            (Operation::CompareAndSet { expected, .. }, Outcome::Swapped) => Some(expected),
            _ => None,
        }
    }

    /// Returns the value that the operation left behind, or may have left behind.
    #[must_use]
    pub fn written(&self) -> Option<u64> {
        match self.outcome {
            Outcome::Written | Outcome::Swapped | Outcome::Unknown => self.operation.written(),
            Outcome::CasFailed { .. } | Outcome::Value(_) | Outcome::Failed => None,
        }
    }

    /// Returns the flaw of this record, if its outcome does not fit the operation or contradicts its times.
    pub(super) fn flaw(&self) -> Option<Flaw> {
        use {Operation as Op, Outcome as Out};
        let fits = matches!(
            (self.operation, self.outcome),
            (_, Out::Failed | Out::Unknown)
                | (Op::Write { .. } | Op::Delete, Out::Written)
                | (Op::CompareAndSet { .. }, Out::Swapped | Out::CasFailed { .. })
                | (Op::Read, Out::Value(_))
        );
        match self.completed {
            _ if !fits => Some(Flaw::WrongOutcome),
            Some(at) if at < self.invoked => Some(Flaw::EndsBeforeItBegins),
            None if self.outcome != Out::Unknown => Some(Flaw::NeverCompleted),
            _ => None,
        }
    }
}

/// A mistake in the recording, because of which the history says nothing about the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Flaw {
    /// The outcome does not fit the operation, such as a swapped read.
    #[error("the operation cannot have this outcome")]
    WrongOutcome,
    /// It completed before it was invoked.
    #[error("it completed before it was invoked")]
    EndsBeforeItBegins,
    /// It has a known outcome but no completion time.
    #[error("it has an outcome but never completed")]
    NeverCompleted,
    /// Two operations wrote the same value, so the value does not identify its writer.
    #[error("two operations on the key write the same value")]
    ValueReused,
    /// An outcome was recorded although the outcome was already known.
    #[error("its outcome was recorded twice")]
    EndedTwice,
}

/// Identifies an operation in a history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct OpId(usize);

/// All operations of the clients of one run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct History {
    records: Vec<Record>,
    ended_twice: Option<usize>,
}

impl History {
    /// Adds a complete record.
    pub fn push(&mut self, record: Record) -> OpId {
        self.records.push(record);
        OpId(self.records.len() - 1)
    }

    /// Adds an operation whose outcome is unknown until [`History::end`] is called.
    pub fn begin(&mut self, client: u32, key: u64, operation: Operation, invoked: u64) -> OpId {
        self.push(Record { client, key, operation, invoked, completed: None, outcome: Outcome::Unknown })
    }

    /// Records the outcome of an operation. An [`Outcome::Unknown`] can be replaced later; replacing a known
    /// outcome makes the history malformed.
    pub fn end(&mut self, op: OpId, completed: u64, outcome: Outcome) {
        let record = &mut self.records[op.0];
        if record.outcome == Outcome::Unknown {
            record.completed = Some(completed);
            record.outcome = outcome;
        } else {
            self.ended_twice.get_or_insert(op.0);
        }
    }

    /// Returns the records in the order of their invocation calls. Their positions are the record numbers in
    /// reports.
    #[must_use]
    pub fn records(&self) -> &[Record] {
        &self.records
    }

    /// Returns the number of operations.
    #[must_use]
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns whether there are no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// Returns the first recording mistake, with the numbers of the records that show it.
    pub(super) fn flaw(&self) -> Option<(Flaw, Vec<usize>)> {
        if let Some(number) = self.ended_twice {
            return Some((Flaw::EndedTwice, vec![number]));
        }
        if let Some((number, flaw)) = self.records.iter().map(Record::flaw).enumerate().find_map(of_number) {
            return Some((flaw, vec![number]));
        }
        let mut writes: Vec<_> = (self.records.iter().enumerate())
            .filter_map(|(number, r)| Some((r.key, r.written()?, number)))
            .collect();
        writes.sort_unstable();
        let reused = writes.windows(2).find(|w| (w[0].0, w[0].1) == (w[1].0, w[1].1))?;
        Some((Flaw::ValueReused, vec![reused[0].2, reused[1].2]))
    }
}

fn of_number((number, flaw): (usize, Option<Flaw>)) -> Option<(usize, Flaw)> {
    flaw.map(|flaw| (number, flaw))
}

impl FromIterator<Record> for History {
    fn from_iter<I: IntoIterator<Item = Record>>(records: I) -> Self {
        Self { records: records.into_iter().collect(), ended_twice: None }
    }
}
