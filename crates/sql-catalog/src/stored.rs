//! Descriptors as they are stored: a format byte, and then an [`Object`] as JSON. Format 1 has no materialized views.
//!
//! Existing databases depend on the names of all fields and variants. A new field needs a default, and a new format byte
//! if older gateways must not ignore it.
//!
//! The built-in schemas exist without being stored. A descriptor with the id of one replaces it, and `null` removes it.
//! `null` for the id of the built-in superuser says that a role has been dropped.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sql_types::{Error, Oid, Result};

use crate::{Catalog, FIRST_USER_OID, FilePasswords, JobStatement, Lock, Object, Progress, SUPERUSER, keys};

const FORMAT: u8 = 2;

fn encode(descriptor: &impl Serialize) -> Result<Bytes> {
    let mut value = vec![FORMAT];
    serde_json::to_writer(&mut value, descriptor).map_err(Error::internal)?;
    Ok(value.into())
}

fn decode<T: DeserializeOwned>(value: &[u8]) -> Option<T> {
    let (1..=FORMAT, json) = value.split_first()? else { return None };
    serde_json::from_slice(json).ok()
}

impl JobStatement {
    /// Returns the value for [`keys::statement`].
    pub fn encode(&self) -> Result<Bytes> {
        encode(self)
    }

    /// Reads that value.
    pub fn decode(value: &[u8]) -> Result<Self> {
        decode(value).ok_or_else(|| Error::corrupt("the statement of a build"))
    }
}

impl Progress {
    /// Returns the value for [`keys::progress`].
    pub fn encode(&self) -> Result<Bytes> {
        encode(self)
    }

    /// Reads that value.
    pub fn decode(value: &[u8]) -> Result<Self> {
        decode(value).ok_or_else(|| Error::corrupt("the progress of a build"))
    }
}

impl FilePasswords {
    /// Returns the value for [`keys::FILE_PASSWORDS`].
    pub fn encode(&self) -> Result<Bytes> {
        encode(self)
    }

    /// Reads that value.
    pub fn decode(value: &[u8]) -> Result<Self> {
        decode(value).ok_or_else(|| Error::corrupt("the history of the password file"))
    }
}

impl Lock {
    /// Returns the value for [`keys::LOCK`].
    pub fn encode(&self) -> Result<Bytes> {
        encode(self)
    }
}

impl Object {
    /// Returns the value for [`keys::descriptor`].
    pub fn encode(&self) -> Result<Bytes> {
        encode(self)
    }

    /// Returns the value to store when the object with this id is dropped, or `None` if its key is to be deleted.
    #[must_use]
    pub fn tombstone(id: Oid) -> Option<Bytes> {
        (id < FIRST_USER_OID).then(|| [&[FORMAT], &b"null"[..]].concat().into())
    }
}

impl Catalog {
    /// Applies a key under [`keys::DESCRIPTORS`] and its value. To load a catalog, apply all to [`Catalog::new`].
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if key == keys::LOCK {
            self.set_lock(decode(value).ok_or_else(|| Error::corrupt("the lock of a large commit"))?);
            return Ok(());
        }
        let id =
            key.strip_prefix(keys::DESCRIPTORS).and_then(|id| id.try_into().ok()).map(Oid::from_be_bytes);
        let id = id.ok_or_else(|| Error::corrupt("the key of a descriptor"))?;
        match decode::<Option<Object>>(value) {
            Some(Some(object)) if object.id() == id => self.put(object),
            Some(None) if id == SUPERUSER => self.note_dropped_role(),
            Some(None) => self.remove(id),
            _ => return Err(Error::corrupt(format!("the descriptor of object {id}"))),
        }
        Ok(())
    }
}
