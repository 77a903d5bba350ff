//! The scratch space of a gateway, and the files in it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use sql_types::{Error, Result, error};

/// Where scratch files are kept.
pub trait Disk: Send + Sync {
    /// Returns an empty file, which disappears when it is dropped or the program ends.
    fn create(&self) -> io::Result<Box<dyn File>>;
}

/// A scratch file.
pub trait File: Send + Sync {
    /// Writes all bytes at an offset that is not beyond the end of the file.
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Fills a buffer from an offset.
    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
}

/// How much scratch space there is, and how it is used. Tests choose tiny values, so that everything spills.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The bytes that all files may have together.
    pub bytes: u64,
    /// The bytes that one collection may keep in memory, even if its budget has more.
    pub buffer_bytes: usize,
    /// The usual size of a block, which is what a lookup reads.
    pub block_bytes: usize,
    /// How many runs of a similar size are merged into one. It is at least 2.
    pub fan_in: usize,
}

impl Limits {
    /// Returns the usual limits for a scratch space of this size.
    #[must_use]
    pub fn new(bytes: u64) -> Self {
        Self { bytes, buffer_bytes: usize::MAX, block_bytes: 8 << 10, fan_in: 32 }
    }
}

/// The scratch space that all sessions of a gateway share. Clones share it too.
#[derive(Clone)]
pub struct Scratch(Arc<Shared>);

struct Shared {
    disk: Box<dyn Disk>,
    limits: Limits,
    used: AtomicU64,
    written: AtomicU64,
}

impl Scratch {
    /// Returns an empty scratch space.
    pub fn new(disk: impl Disk + 'static, limits: Limits) -> Self {
        Self(Arc::new(Shared { disk: Box::new(disk), limits, used: 0.into(), written: 0.into() }))
    }

    /// Returns its limits.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.0.limits
    }

    /// Returns the bytes that its files have now.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.0.used.load(Relaxed)
    }

    /// Returns the bytes that have ever been written to it.
    #[must_use]
    pub fn written(&self) -> u64 {
        self.0.written.load(Relaxed)
    }

    fn take(&self, bytes: u64) -> Result<()> {
        let limit = self.0.limits.bytes;
        let add = |used: u64| used.checked_add(bytes).filter(|sum| *sum <= limit);
        self.0.used.try_update(Relaxed, Relaxed, add).map(drop).map_err(|_| {
            error!(CONFIGURATION_LIMIT_EXCEEDED, "out of scratch space")
                .with_detail(format!(
                    "All sessions together may use {} MiB for sorts, joins and writes that do not fit into memory.",
                    limit >> 20
                ))
                .with_hint("Work on fewer rows at a time, or raise --scratch-bytes of kv-sql.")
        })
    }

    fn give_back(&self, bytes: u64) {
        self.0.used.fetch_sub(bytes, Relaxed);
    }
}

/// Where some bytes are in a [`Spool`], and their checksum.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extent {
    pub offset: u64,
    pub length: usize,
    pub checksum: u32,
}

/// A file that only grows, and that counts against the scratch space until it is dropped. It has one writer at a time.
pub(crate) struct Spool {
    scratch: Scratch,
    file: Box<dyn File>,
    length: AtomicU64,
}

impl Spool {
    pub fn create(scratch: &Scratch) -> Result<Arc<Self>> {
        let file = scratch.0.disk.create().map_err(|error| failure("create", &error))?;
        Ok(Arc::new(Self { scratch: scratch.clone(), file, length: 0.into() }))
    }

    pub fn len(&self) -> u64 {
        self.length.load(Relaxed)
    }

    pub fn append(&self, bytes: &[u8]) -> Result<()> {
        let length = bytes.len() as u64;
        self.scratch.take(length)?;
        if let Err(error) = self.file.write(self.len(), bytes) {
            self.scratch.give_back(length);
            return Err(failure("write to", &error));
        }
        self.length.fetch_add(length, Relaxed);
        self.scratch.0.written.fetch_add(length, Relaxed);
        Ok(())
    }

    pub fn read(&self, extent: Extent) -> Result<Bytes> {
        let mut bytes = vec![0; extent.length];
        self.file.read(extent.offset, &mut bytes).map_err(|error| failure("read", &error))?;
        if crc32fast::hash(&bytes) != extent.checksum {
            return Err(error!(IO_ERROR, "a scratch file is damaged")
                .with_hint("Check the disk that holds --scratch-dir of kv-sql."));
        }
        Ok(bytes.into())
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        self.scratch.give_back(self.len());
    }
}

fn failure(verb: &str, error: &io::Error) -> Error {
    let message = format!("could not {verb} a scratch file: {error}");
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => error!(DISK_FULL, "{message}")
            .with_hint("Free space on the disk that holds --scratch-dir of kv-sql."),
        _ => error!(IO_ERROR, "{message}").with_hint("Check --scratch-dir of kv-sql, and its disk."),
    }
}
