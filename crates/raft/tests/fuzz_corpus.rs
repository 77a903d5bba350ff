//! Replays the fuzzer's corpus without a fuzzer.

use std::fs;
use std::path::Path;

use crate::{decode, step};

fn replay(target: &str, run: fn(&[u8])) {
    let folder = Path::new("fuzz/corpus").join(target);
    let mut inputs: Vec<_> = fs::read_dir(&folder)
        .unwrap()
        .map(|file| file.unwrap().path())
        .filter(|path| path.is_file())
        .collect();
    inputs.sort();
    assert!(!inputs.is_empty(), "{} is empty", folder.display());
    for input in &inputs {
        // The last line printed before a failure names the input.
        println!("{}", input.display());
        run(&fs::read(input).unwrap());
    }
}

#[test]
fn arbitrary_bytes() {
    replay("decode", decode::decode);
}

#[test]
fn arbitrary_messages() {
    replay("step", step::step);
}
