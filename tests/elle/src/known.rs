//! Tests the checker on small histories with known anomalies.

use crate::check::Dependency::{ReadWrite, RealTime, WriteRead, WriteWrite};
use crate::check::{Kind, check};
use crate::history::{Outcome, Transaction};

/// Transactions are numbered from 1. Those between two `;` are concurrent. `x12` reads the list [1, 2], `+x` appends,
/// `!` is aborted, and `?` is unknown.
fn anomaly(text: &str) -> Option<Kind> {
    let texts = (0..).zip(text.split(';')).flat_map(|(step, all)| all.split(',').map(move |one| (step, one)));
    let transactions = texts.map(|(step, text)| {
        let (mut reads, mut appends, mut outcome) = (Vec::new(), Vec::new(), Outcome::Committed);
        for word in text.split_whitespace() {
            match word.split_at(1) {
                ("!", _) => outcome = Outcome::Aborted,
                ("?", _) => outcome = Outcome::Unknown,
                ("+", key) => appends.push(key.to_owned()),
                (key, list) => {
                    reads.push((key.to_owned(), list.bytes().map(|id| (id - b'0').into()).collect()))
                }
            }
        }
        Transaction {
            began: 2 * step,
            ended: 2 * step + 1,
            reads: reads.into_iter().collect(),
            appends,
            outcome,
        }
    });
    check(&(1..).zip(transactions).collect()).err().map(|(kind, _)| kind)
}

#[test]
fn correct_histories_pass() {
    for history in ["x +x; x1 +x +y; x12 y2", "+x, x; x1", "+x ?; x; x1", "+x ?; x", "x +x, x +x !; x1"] {
        assert_eq!(anomaly(history), None, "{history}");
    }
}

#[test]
fn each_anomaly_is_found() {
    for (name, history, kind) in [
        ("two orders", "+x, +x, x12; x21", Kind::Diverged),
        ("executed twice", "+x; x11", Kind::Garbage),
        ("never written", "+y; x1 y1", Kind::Garbage),
        ("aborted read", "+x !; x1", Kind::AbortedRead),
        ("lost update", "x +x, x +x; x2", Kind::Lost),
        ("half a commit", "+x +y ?; x1 y", Kind::Lost),
        ("dirty write", "+x +y, +x +y; x12 y21", Kind::Cycle(WriteWrite)),
        ("circular flow", "+x y2, +y x1; x1 y2", Kind::Cycle(WriteRead)),
        ("read skew", "+x +y, x1 y !; x1 y1", Kind::Cycle(ReadWrite)),
        ("write skew", "y +x, x +y; x1 y2", Kind::Cycle(ReadWrite)),
        ("long fork", "+x, +y, x1 y, x y2; x1 y2", Kind::Cycle(ReadWrite)),
        ("stale read", "+x; x; x1", Kind::Cycle(RealTime)),
    ] {
        assert_eq!(anomaly(history), Some(kind), "{name}");
    }
}
