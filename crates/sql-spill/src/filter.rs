//! A Bloom filter, which spares most lookups the runs that lack their key.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use crate::{Allowance, Workspace};

/// With four bits for each key in one word, this lets about 2 % of the absent keys pass.
const KEYS_PER_WORD: usize = 6;

pub(crate) struct Filter {
    words: Vec<u64>,
    _memory: Allowance,
}

/// What a filter needs to know of a key.
#[derive(Clone, Copy)]
pub(crate) struct Hash(u64);

impl Hash {
    pub fn of(key: &[u8]) -> Self {
        Self(FxBuildHasher.hash_one(key))
    }

    /// Returns the position of its word, and its bits in that word.
    fn place(self, words: usize) -> (usize, u64) {
        let mixed = self.0.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let bits = [40, 46, 52, 58].iter().fold(0, |bits, shift| bits | 1 << (mixed >> shift & 63));
        ((self.0 % words as u64) as usize, bits)
    }
}

impl Filter {
    /// Returns an empty filter for a number of keys, unless it would take more than `most_bytes` or memory is short.
    pub fn new(keys: usize, most_bytes: usize, workspace: &Workspace) -> Option<Self> {
        let (words, mut memory) = (keys / KEYS_PER_WORD + 1, workspace.allowance());
        let bytes = words * size_of::<u64>();
        (bytes <= most_bytes && memory.try_grow(bytes))
            .then(|| Self { words: vec![0; words], _memory: memory })
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&self.words[..])
    }

    pub fn add(&mut self, key: Hash) {
        let (word, bits) = key.place(self.words.len());
        self.words[word] |= bits;
    }

    pub fn may_have(&self, key: Hash) -> bool {
        let (word, bits) = key.place(self.words.len());
        self.words[word] & bits == bits
    }
}
