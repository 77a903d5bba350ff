//! A disk for tests and simulations.

use std::io;
use std::sync::{Mutex, PoisonError};

use crate::{Disk, File};

/// A [`Disk`] whose files are in memory.
pub struct MemoryDisk;

struct MemoryFile(Mutex<Vec<u8>>);

impl Disk for MemoryDisk {
    fn create(&self) -> io::Result<Box<dyn File>> {
        Ok(Box::new(MemoryFile(Mutex::default())))
    }
}

impl File for MemoryFile {
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut contents = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        contents.truncate(offset as usize);
        contents.extend_from_slice(bytes);
        Ok(())
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let (contents, start) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), offset as usize);
        buffer
            .copy_from_slice(contents.get(start..start + buffer.len()).ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }
}
