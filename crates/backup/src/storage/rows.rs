//! Writes and reads files of rows.

use std::cmp::Reverse;
use std::io;

use bytes::Bytes;
use object_store::path::Path;
use proto::backup::v1::{File, Row, Rows};
use recovery::Keys;

use super::object::{FORMAT, Reader, Writer};
use super::{Flaw, Folder, KeyRing, ROWS, Storage};
use crate::mutant::{Mutant, planted};
use crate::{Error, Piece, random_id};

/// A block ends once its rows take this much memory.
const BLOCK_BYTES: usize = 1 << 20;

/// Returns about how much memory a row takes.
pub(crate) fn memory(row: &Row) -> usize {
    size_of::<Row>() + row.key.len() + row.value.as_ref().map_or(0, Bytes::len)
}

fn encode(mut rows: Vec<Row>, keys: &KeyRing) -> io::Result<(Bytes, Bytes)> {
    rows.sort_by(|one, other| (&one.key, Reverse(one.version)).cmp(&(&other.key, Reverse(other.version))));
    let (mut writer, mut block, mut bytes) = (Writer::new(keys, FORMAT)?, Rows::default(), 0);
    let mut rows = rows.into_iter();
    while let Some(row) = rows.next() {
        bytes += memory(&row);
        let last_key = (bytes >= BLOCK_BYTES || rows.len() == 0).then(|| row.key.clone());
        block.rows.push(row);
        if let Some(last_key) = last_key {
            writer.add(&block, last_key)?;
            block.rows.clear();
            bytes = 0;
        }
    }
    writer.finish()
}

/// The rows of a piece, block by block.
pub struct Blocks<'a> {
    storage: &'a Storage,
    path: Path,
    reader: Reader,
    piece: &'a Piece<'a>,
    numbers: std::ops::Range<usize>,
}

impl Storage {
    /// Stores rows as a new file of a backup.
    pub(crate) async fn write_rows(&self, folder: &Folder, rows: Vec<Row>) -> Result<File, Error> {
        let (name, keys) = (format!("{}.{ROWS}", random_id()), self.keys.clone());
        let row_bytes = rows.iter().map(|row| (memory(row) - size_of::<Row>()) as u64).sum();
        let (path, count) = (folder.object(&name), rows.len() as u64);
        let encoded = tokio::task::spawn_blocking(move || encode(rows, &keys))
            .await
            .unwrap_or_else(|error| Err(error.into()));
        let (object, hash) = encoded.map_err(|cause| self.unencodable(&path, cause))?;
        let file = File { name, hash, stored_bytes: object.len() as u64, row_bytes, rows: count };
        match self.put(&path, object).await {
            Err(_) if planted(Mutant::FileNamedEarly) => Ok(file),
            stored => stored.map(|()| file),
        }
    }

    /// Reads the file of a piece, and checks its hash.
    ///
    /// # Errors
    /// The file cannot be read, or is not the one that the manifest names.
    pub async fn read<'a>(&'a self, piece: &'a Piece<'a>) -> Result<Blocks<'a>, Error> {
        let path = Folder::of(piece.backup).object(&piece.file.name);
        let reader = self.get(&path).await?;
        if reader.hash != piece.file.hash && !planted(Mutant::HashUnchecked) {
            return Err(self.flawed(&path, Flaw::Misplaced));
        }
        let before = |key: &Bytes| reader.blocks.partition_point(|(block, _)| block.last_key < *key);
        let end = if piece.keys.end.is_empty() { usize::MAX } else { before(&piece.keys.end) + 1 };
        let numbers = before(&piece.keys.start)..end.min(reader.blocks.len());
        Ok(Blocks { storage: self, path, reader, piece, numbers })
    }

    /// Checks that the files of some pieces are there, with the right sizes.
    ///
    /// # Errors
    /// Names the first one that is not.
    pub async fn check_files(&self, pieces: &[Piece<'_>]) -> Result<(), Error> {
        for of_backup in pieces.chunk_by(|one, next| one.backup.layer == next.backup.layer) {
            let files = of_backup.iter().map(|piece| piece.file);
            self.check_listed(&Folder::of(of_backup[0].backup), files).await?;
        }
        Ok(())
    }

    /// Does the same for some files of one backup.
    pub(super) async fn check_listed(
        &self,
        folder: &Folder,
        files: impl Iterator<Item = &File>,
    ) -> Result<(), Error> {
        let objects = self.list(&folder.path()).await?.into_iter();
        let sizes: std::collections::BTreeMap<_, _> = objects.map(|of| (of.location, of.size)).collect();
        for file in files {
            let path = folder.object(&file.name);
            match sizes.get(&path) {
                None => return Err(self.flawed(&path, Flaw::Missing)),
                Some(size) if *size != file.stored_bytes => return Err(self.flawed(&path, Flaw::Damaged)),
                Some(_) => {}
            }
        }
        Ok(())
    }
}

impl Blocks<'_> {
    /// Turns the keys with a TTL into deleted ones. A former holder would otherwise own its lock again.
    pub fn without_leases(self) -> impl Iterator<Item = Result<Vec<Row>, Error>> {
        self.map(|block| {
            let mut rows = block?;
            for row in rows.iter_mut().filter(|row| row.ttl_millis > 0 && !planted(Mutant::LeaseRestored)) {
                (row.value, row.ttl_millis) = (None, 0);
            }
            Ok(rows)
        })
    }
}

impl Iterator for Blocks<'_> {
    type Item = Result<Vec<Row>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let Piece { keys, after, until, .. } = self.piece;
        Some(match self.reader.block(self.numbers.next()?) {
            Ok(Rows { mut rows }) => {
                rows.retain(|row| *after < row.version && row.version <= *until && keys.contains(&row.key));
                Ok(rows)
            }
            Err(flaw) => Err(self.storage.flawed(&self.path, flaw)),
        })
    }
}
