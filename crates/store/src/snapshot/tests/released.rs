//! Tests of installs that version 0.1.0 began.

use std::collections::BTreeMap;

use bytes::Bytes;
use sha2::{Digest, Sha256};
use storage::engine::{Engine, EngineError, Span};
use storage::table::{self, Cut, behind};

use super::fixture::{Log, Node, RANGE, SETTINGS, SUPPORTED, meta};
use crate::snapshot::manifest::{Manifest, SnapshotTable, Table};
use crate::snapshot::{Head, InstallError, convert_intent, finish_intent};

/// Returns the files and the intent that version 0.1.0 had when it began to install a snapshot of `sender`.
fn files(sender: &Node) -> (BTreeMap<String, Bytes>, Bytes) {
    let (view, mut files) = (sender.engine.view(), BTreeMap::new());
    let head = Head::of(&view, RANGE, meta(sender.applied()), SUPPORTED).unwrap();
    let (threshold, block_bytes) = (sender.state.gc_threshold(), SETTINGS.block_bytes);
    let [local, user] = <[Span; 2]>::try_from(head.spans()).unwrap().map(|mut rest: Span| {
        let mut tables = Vec::new();
        while let Some(cut) = table::cut(&view, &rest, threshold, SETTINGS.table_bytes).unwrap() {
            let Cut { first, last, entries, content } = cut;
            rest.start = behind(&last);
            let hash: [u8; 32] = Sha256::digest(content.bytes()).into();
            let name: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
            files.insert(format!("{:016x}-{name}.table", RANGE.0), content.bytes().clone());
            let blocks = content.bytes().chunks(block_bytes as usize).map(crc32fast::hash).collect();
            let table = Table { first, last, entries, bytes: content.size(), hash };
            tables.push(SnapshotTable { table, blocks });
        }
        tables
    });
    let Head { range, meta, epoch, start, end, timestamp, .. } = head;
    (files, Manifest { range, meta, epoch, start, end, timestamp, block_bytes, local, user }.encode())
}

#[test]
fn their_files_are_adopted() {
    let log = Log::with(150, 1);
    let (sender, receiver) = (Node::at(1, &log), Node::at(3, &Log::with(40, 1)));
    let (files, intent) = files(&sender);
    assert!(files.len() > 5);
    let read = |name: &str| Ok(files.get(name).cloned().unwrap_or_default());
    for _ in 0..2 {
        // A start may be interrupted after the conversion.
        let converted = convert_intent(&receiver.engine, intent.clone(), &read).unwrap();
        let (head, state) = finish_intent(&receiver.engine, &converted, SUPPORTED).unwrap();
        assert_eq!((head.meta.last, &state), (sender.state.applied().position, &sender.state));
        assert_eq!(receiver.hash(), sender.hash());
        assert_eq!(convert_intent(&receiver.engine, converted.clone(), &read), Ok(converted));
    }
}

#[test]
fn missing_and_damaged_files_are_corruption() {
    let (sender, receiver) = (Node::at(1, &Log::with(150, 1)), Node::new(3));
    let (files, intent) = files(&sender);
    let (name, content) = files.iter().nth(3).unwrap();
    let mut damaged = content.to_vec();
    damaged[30] ^= 1;
    for wrong in [Bytes::new(), damaged.into(), content.slice(..content.len() - 1)] {
        let read = |of: &str| Ok(if of == name { wrong.clone() } else { files[of].clone() });
        let converted = convert_intent(&receiver.engine, intent.clone(), &read);
        let Err(InstallError::State(crate::range::StateError::Engine(EngineError::Corruption { detail }))) =
            &converted
        else {
            panic!("{converted:?}");
        };
        assert!(detail.contains(name.as_str()), "{detail}");
    }
    assert_eq!(receiver.engine.stagings().unwrap().len(), 1);
}
