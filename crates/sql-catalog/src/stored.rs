//! Descriptors as they are stored: a format byte, and then an [`Object`] as JSON. Format 1 has no materialized views.
//! Only the descriptors of databases have format 3, so gateways of 0.2.0 work until the first of these is stored.
//!
//! Existing databases depend on the names of all fields and variants. A new field needs a default, and a new format byte
//! if older gateways must not ignore it.
//!
//! The built-in schemas and databases exist without being stored. A descriptor with the id of one replaces it, and `null` removes it.
//! `null` for the id of the built-in superuser says that a role has been dropped.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use sql_types::{Error, Oid, Result};

use crate::catalog::{BUILT_IN, built_in};
use crate::{
    Catalog, DEFAULT_DATABASE, Database, FIRST_USER_OID, FilePasswords, JobStatement, Object, Progress,
    SUPERUSER, database, keys,
};

const FORMAT: u8 = 2;
const DATABASE_FORMAT: u8 = 3;
const SESSION_FORMAT: u8 = 1;

/// Returns the value for [`keys::session`]: a format byte of its own, and the revision of the session's temporary objects
/// (8 bytes). Only that session reads it.
#[must_use]
pub fn session_record(revision: u64) -> Bytes {
    [&[SESSION_FORMAT], &revision.to_be_bytes()[..]].concat().into()
}

fn encode(descriptor: &impl Serialize) -> Result<Bytes> {
    encode_as(FORMAT, descriptor)
}

fn encode_as(format: u8, descriptor: &impl Serialize) -> Result<Bytes> {
    let mut value = vec![format];
    serde_json::to_writer(&mut value, descriptor).map_err(Error::internal)?;
    Ok(value.into())
}

fn decode<T: DeserializeOwned>(value: &[u8]) -> Option<T> {
    let (1..=DATABASE_FORMAT, json) = value.split_first()? else { return None };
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

impl Object {
    /// Returns the value for [`Catalog::key_for`].
    pub fn encode(&self) -> Result<Bytes> {
        encode_as(if matches!(self, Self::Database(_)) { DATABASE_FORMAT } else { FORMAT }, self)
    }

    /// Returns the value to store when the object with this id is dropped, or `None` if its key is to be deleted.
    #[must_use]
    pub fn tombstone(id: Oid) -> Option<Bytes> {
        let format = if Database::built_in(id).is_some() { DATABASE_FORMAT } else { FORMAT };
        (id < FIRST_USER_OID).then(|| [&[format], &b"null"[..]].concat().into())
    }
}

impl Catalog {
    /// Applies a key under [`keys::DESCRIPTORS`] and its value. To load a catalog, apply all to [`Catalog::new`].
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        if key == keys::LOCK {
            self.lock = Some(decode(value).ok_or_else(|| Error::corrupt("the lock of a large commit"))?);
            return Ok(());
        }
        let (database, id) = split(key)?;
        match decode::<Option<Object>>(value) {
            Some(None) if id == SUPERUSER => self.note_dropped_role(),
            Some(object) if object.as_ref().is_none_or(|object| object.id() == id) => {
                self.stored.set(Some(database), id, object)
            }
            _ => return Err(Error::corrupt(format!("the descriptor of object {id}"))),
        }
        Ok(())
    }

    /// Applies the deletion of such a key.
    pub fn unload(&mut self, key: &[u8]) -> Result<()> {
        match split(key)? {
            _ if key == keys::LOCK => self.lock = None,
            (_, SUPERUSER) => self.has_dropped_role = false,
            (database, id) => self.stored.set(Some(database), id, built_in(id)),
        }
        Ok(())
    }

    /// Returns all keys that it may have been loaded from.
    pub fn keys(&self) -> impl Iterator<Item = Bytes> {
        let shared =
            self.stored.shared().objects().map(Object::id).chain(database::BUILT_IN.map(|(id, ..)| id));
        let others = self.stored.visible(None).flat_map(|(database, layer)| {
            let ids = layer.objects().map(Object::id).chain(BUILT_IN.map(|(id, ..)| id));
            ids.map(move |id| keys::descriptor_in(database, id))
        });
        shared.chain([SUPERUSER]).map(keys::descriptor).chain(others).chain([keys::LOCK.into()])
    }

    /// Returns the key of the descriptor of an object that it has.
    #[must_use]
    pub fn key_of(&self, id: Oid) -> Bytes {
        match self.stored.shared().object(id) {
            Some(_) => keys::descriptor(id),
            None => keys::descriptor_in(self.stored.home(self.viewpoint, id), id),
        }
    }

    /// Returns the key of the descriptor of an object that it has or is about to get.
    #[must_use]
    pub fn key_for(&self, object: &Object) -> Bytes {
        if object.is_shared() { keys::descriptor(object.id()) } else { self.key_of(object.id()) }
    }
}

/// Returns the ids of the database and of the object in the key of a descriptor.
fn split(key: &[u8]) -> Result<(Oid, Oid)> {
    match key.strip_prefix(keys::DESCRIPTORS).map(<[u8]>::as_chunks) {
        Some((&[id], [])) => Ok((DEFAULT_DATABASE, Oid::from_be_bytes(id))),
        Some((&[database, id], [])) => Ok((Oid::from_be_bytes(database), Oid::from_be_bytes(id))),
        _ => Err(Error::corrupt("the key of a descriptor")),
    }
}
