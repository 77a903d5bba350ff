//! Tests of installs that version 0.1.0 began.

use std::collections::BTreeMap;

use bytes::Bytes;
use storage::engine::{Engine, EngineError};

use super::fixture::{Log, Node, RANGE, SUPPORTED};
use crate::snapshot::manifest::Manifest;
use crate::snapshot::{
    ChunkContent, ChunkRequest, Format, InstallError, Piece, convert_intent, finish_intent,
};

/// Returns the files and the intent that version 0.1.0 had when it began to install a snapshot of `sender`.
fn files(sender: &mut Node) -> (BTreeMap<String, Bytes>, Bytes) {
    let (id, _) = sender.offer_as(Format::Manifest, sender.id);
    let mut read = |piece| match sender.serve(sender.id, ChunkRequest { range: RANGE, id, piece }).content {
        ChunkContent::Chunk { data, total, .. } => (data.to_vec(), total),
        ChunkContent::Gone => panic!("the snapshot exists"),
    };
    let mut whole = |piece: &dyn Fn(u64, u32) -> Piece| {
        let (mut content, mut block) = (Vec::new(), 0);
        loop {
            let (data, total) = read(piece(content.len() as u64, block));
            content.extend(data);
            block += 1;
            if content.len() as u64 == total {
                return Bytes::from(content);
            }
        }
    };
    let intent = whole(&|offset, _| Piece::List { offset });
    let manifest = Manifest::decode(&intent).unwrap();
    let mut files = BTreeMap::new();
    for (table, of) in (0..).zip(manifest.tables()) {
        let hash: String = of.table.hash.iter().map(|byte| format!("{byte:02x}")).collect();
        files.insert(
            format!("{:016x}-{hash}.table", RANGE.0),
            whole(&|_, block| Piece::Block { table, block }),
        );
    }
    (files, intent)
}

#[test]
fn their_files_are_adopted() {
    let log = Log::with(150, 1);
    let (mut sender, receiver) = (Node::at(1, &log), Node::at(3, &Log::with(40, 1)));
    let (files, intent) = files(&mut sender);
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
    let (mut sender, receiver) = (Node::at(1, &Log::with(150, 1)), Node::new(3));
    let (files, intent) = files(&mut sender);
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
