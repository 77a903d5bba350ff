//! The format of every object in a backup.
//!
//! ```text
//! object = MAGIC FORMAT (PLAIN | ENCRYPTED key-id salt) block* index length hash
//! block  = a protobuf message, compressed with zstd
//! index  = an Index; its length follows in four bytes, little-endian
//! hash   = BLAKE3 of everything before it. Later formats must end in the same way
//! ```
//!
//! In an encrypted object, each block and the index are sealed with AES-256-GCM. The nonce is the number of the block,
//! or all ones for the index, so blocks can be neither swapped nor cut off.

use std::io;

use bytes::Bytes;
use prost::Message;
use proto::backup::v1::{Index, index::Block};
use ring::aead::{Aad, LessSafeKey, Nonce};
use thiserror::Error;

use super::keys::{KeyId, KeyRing, Salt};

const MAGIC: &[u8; 8] = b"KVBACKUP";
/// The format of all objects but the manifests below.
pub(super) const FORMAT: u8 = 1;
/// The format of a manifest with the etcd keyspace. Programs that would drop that refuse it by this number.
pub(super) const WITH_ETCD: u8 = 2;
const PLAIN: u8 = 0;
const ENCRYPTED: u8 = 1;
const INDEX: u64 = u64::MAX;
/// The fastest regular level of zstd.
const COMPRESSION: i32 = 1;
/// No block is larger before compression. Only manifests come near this.
const MAX_BLOCK_BYTES: u32 = 1 << 30;

/// What is wrong with an object, as the rest of a sentence about it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum Flaw {
    /// It does not exist.
    #[error("is missing")]
    Missing,
    /// Its hash or its structure is wrong.
    #[error("is damaged or cut off")]
    Damaged,
    /// Something else has written it.
    #[error("is not a file of a backup")]
    Foreign,
    /// It is whole, but not the expected one.
    #[error("belongs to another backup or cluster")]
    Misplaced,
    /// A newer version has written it.
    #[error("has format {0}, but this version reads up to {WITH_ETCD}: use a newer kvctl")]
    NewerFormat(u8),
    /// It is encrypted, and no keys were given.
    #[error("is encrypted: set --key-file")]
    NeedsKey,
    /// None of the keys fits.
    #[error("is encrypted with a key that is not in the key file")]
    WrongKey,
    /// Keys were given, but it is plain.
    #[error("is not encrypted, so anybody could have written it: leave out --key-file to use it anyway")]
    NotEncrypted,
}

fn nonce(number: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[..8].copy_from_slice(&number.to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}

/// Builds an object.
pub(super) struct Writer {
    bytes: Vec<u8>,
    index: Index,
    cipher: Option<LessSafeKey>,
    compressor: zstd::bulk::Compressor<'static>,
}

impl Writer {
    pub(super) fn new(keys: &KeyRing, format: u8) -> io::Result<Self> {
        let (mut bytes, mut cipher) = ([&MAGIC[..], &[format]].concat(), None);
        if let Some(key) = keys.first() {
            let salt: Salt = rand::random();
            bytes.extend([&[ENCRYPTED][..], &key.id(), &salt].concat());
            cipher = Some(key.cipher(&salt).ok_or_else(|| io::Error::other("the key is refused"))?);
        } else {
            bytes.push(PLAIN);
        }
        Ok(Self {
            bytes,
            index: Index::default(),
            cipher,
            compressor: zstd::bulk::Compressor::new(COMPRESSION)?,
        })
    }

    /// Appends a part, and returns its stored size.
    fn seal(&mut self, number: u64, mut part: Vec<u8>) -> io::Result<u32> {
        if let Some(cipher) = &self.cipher {
            let sealed = cipher.seal_in_place_append_tag(nonce(number), Aad::empty(), &mut part);
            sealed.map_err(|_| io::Error::other("a block cannot be encrypted"))?;
        }
        self.bytes.extend_from_slice(&part);
        u32::try_from(part.len()).map_err(io::Error::other)
    }

    pub(super) fn add(&mut self, block: &impl Message, last_key: Bytes) -> io::Result<()> {
        let plain = block.encode_to_vec();
        let plain_bytes = u32::try_from(plain.len()).ok().filter(|bytes| *bytes <= MAX_BLOCK_BYTES);
        let plain_bytes = plain_bytes.ok_or_else(|| io::Error::other("a block is too large"))?;
        let compressed = self.compressor.compress(&plain)?;
        let stored_bytes = self.seal(self.index.blocks.len() as u64, compressed)?;
        self.index.blocks.push(Block { stored_bytes, plain_bytes, last_key });
        Ok(())
    }

    /// Returns the object and its hash.
    pub(super) fn finish(mut self) -> io::Result<(Bytes, Bytes)> {
        let length = self.seal(INDEX, self.index.encode_to_vec())?;
        self.bytes.extend(length.to_le_bytes());
        let hash = blake3::hash(&self.bytes);
        self.bytes.extend(hash.as_bytes());
        Ok((self.bytes.into(), Bytes::copy_from_slice(hash.as_bytes())))
    }
}

/// An object whose hash was checked.
pub(super) struct Reader {
    pub(super) hash: Bytes,
    /// Each block, and where it is.
    pub(super) blocks: Vec<(Block, Bytes)>,
    cipher: Option<LessSafeKey>,
}

impl Reader {
    pub(super) fn open(object: &Bytes, keys: &KeyRing) -> Result<Self, Flaw> {
        if !MAGIC.starts_with(&object[..object.len().min(MAGIC.len())]) {
            return Err(Flaw::Foreign);
        }
        let whole = object.split_last_chunk::<32>().filter(|(content, hash)| blake3::hash(content) == **hash);
        let (content, hash) = whole.ok_or(Flaw::Damaged)?;
        let (cipher, rest) = match (content.strip_prefix(MAGIC).ok_or(Flaw::Damaged)?, keys.first()) {
            ([FORMAT | WITH_ETCD, PLAIN, rest @ ..], None) => (None, rest),
            ([FORMAT | WITH_ETCD, PLAIN, ..], Some(_)) => return Err(Flaw::NotEncrypted),
            ([FORMAT | WITH_ETCD, ENCRYPTED, ..], None) => return Err(Flaw::NeedsKey),
            ([FORMAT | WITH_ETCD, ENCRYPTED, rest @ ..], Some(_)) => {
                let (id, rest): (&KeyId, _) = rest.split_first_chunk().ok_or(Flaw::Damaged)?;
                let (salt, rest) = rest.split_first_chunk().ok_or(Flaw::Damaged)?;
                (Some(keys.find(id).and_then(|key| key.cipher(salt)).ok_or(Flaw::WrongKey)?), rest)
            }
            ([format, ..], _) if *format > WITH_ETCD => return Err(Flaw::NewerFormat(*format)),
            _ => return Err(Flaw::Damaged),
        };
        let mut reader = Self { hash: object.slice_ref(hash), blocks: Vec::new(), cipher };
        let (rest, length) = rest.split_last_chunk().ok_or(Flaw::Damaged)?;
        let end = rest.len().checked_sub(u32::from_le_bytes(*length) as usize).ok_or(Flaw::Damaged)?;
        let (mut rest, index) = rest.split_at(end);
        let index =
            Index::decode(reader.unseal(INDEX, object.slice_ref(index))?).map_err(|_| Flaw::Damaged)?;
        for block in index.blocks {
            let stored = rest.split_off(..block.stored_bytes as usize).ok_or(Flaw::Damaged)?;
            reader.blocks.push((block, object.slice_ref(stored)));
        }
        if rest.is_empty() { Ok(reader) } else { Err(Flaw::Damaged) }
    }

    fn unseal(&self, number: u64, part: Bytes) -> Result<Bytes, Flaw> {
        let Some(cipher) = &self.cipher else { return Ok(part) };
        let mut part = part.to_vec();
        let length =
            cipher.open_in_place(nonce(number), Aad::empty(), &mut part).map_err(|_| Flaw::Damaged)?.len();
        part.truncate(length);
        Ok(part.into())
    }

    /// Decodes a block. The result shares its memory.
    pub(super) fn block<T: Message + Default>(&self, number: usize) -> Result<T, Flaw> {
        T::decode(Bytes::from(self.plain(number)?)).map_err(|_| Flaw::Damaged)
    }

    /// Decodes the first block into a copy, so that no small field keeps all of it in memory.
    pub(super) fn message<T: Message + Default>(&self) -> Result<T, Flaw> {
        T::decode(self.plain(0)?.as_slice()).map_err(|_| Flaw::Damaged)
    }

    fn plain(&self, number: usize) -> Result<Vec<u8>, Flaw> {
        let block = self.blocks.get(number).filter(|(block, _)| block.plain_bytes <= MAX_BLOCK_BYTES);
        let (block, stored) = block.ok_or(Flaw::Damaged)?;
        let compressed = self.unseal(number as u64, stored.clone())?;
        zstd::bulk::decompress(&compressed, block.plain_bytes as usize).map_err(|_| Flaw::Damaged)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(digits: &[&str]) -> KeyRing {
        let lines: Vec<_> = digits.iter().map(|digit| digit.repeat(64)).collect();
        KeyRing::parse(lines.join("\n").as_bytes()).unwrap_or_default()
    }

    fn object(keys: &KeyRing) -> Vec<u8> {
        let mut writer = Writer::new(keys, FORMAT).unwrap();
        for text in ["secret one", "secret two"] {
            writer.add(&text.to_owned(), "secret".into()).unwrap();
        }
        writer.finish().unwrap().0.to_vec()
    }

    fn read(object: &[u8], keys: &KeyRing) -> Result<[String; 2], Flaw> {
        let reader = Reader::open(&Bytes::copy_from_slice(object), keys)?;
        Ok([reader.block(0)?, reader.block(1)?])
    }

    /// Changes a byte as somebody would who knows the format.
    fn forged(mut object: Vec<u8>, at: usize) -> Vec<u8> {
        object.truncate(object.len() - 32);
        object[at] ^= 2;
        [&object[..], blake3::hash(&object).as_bytes()].concat()
    }

    #[test]
    fn only_the_right_key_opens_an_object() {
        let (plain, sealed) = (object(&ring(&[])), object(&ring(&["a"])));
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        assert_eq!(read(&sealed, &ring(&["b", "a"])).unwrap(), ["secret one", "secret two"]);
        assert_eq!(read(&sealed, &ring(&["b"])), Err(Flaw::WrongKey));
        assert_eq!(read(&sealed, &ring(&[])), Err(Flaw::NeedsKey));
        assert_eq!(read(&plain, &ring(&["a"])), Err(Flaw::NotEncrypted));
        for at in 0..sealed.len() - 32 {
            assert!(read(&forged(sealed.clone(), at), &ring(&["a"])).is_err(), "{at}");
        }
    }

    #[test]
    fn every_change_and_every_cut_is_noticed() {
        let (keys, whole) = (ring(&[]), object(&ring(&[])));
        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            assert_eq!(
                read(&flipped, &keys),
                Err(if at < MAGIC.len() { Flaw::Foreign } else { Flaw::Damaged })
            );
            assert_eq!(read(&whole[..at], &keys), Err(Flaw::Damaged));
        }
        assert_eq!(read(&forged(whole, MAGIC.len()), &keys), Err(Flaw::NewerFormat(3)));
    }
}
