//! Where everything is in the store. Existing databases depend on this layout, so it can only be added to.
//!
//! A key is [`PREFIX`], a letter, and what the letter calls for. Ids are big-endian, so keys sort by them.
//!
//! | letter | followed by | value |
//! |---|---|---|
//! | `a` | | the [`FilePasswords`](crate::FilePasswords) |
//! | `a` | the name of a database, a zero byte, and the name of its owner | the same, from the file of databases |
//! | `b` | | nothing: see [`BIRTH`] |
//! | `c` | the id of an object (4 bytes) | its descriptor; for the id 0, the [`Lock`](crate::Lock) |
//! | `c` | the id of a database other than the default one, and that of an object in it (4 bytes each) | its descriptor |
//! | `e` | `b` or `e` | the beginning and the end of the latest repair of the counters: see [`REPAIR`] |
//! | `f` | the id of a table, and the start and the end of some storage ids (4 bytes each) | the sign of life of a load that fills them |
//! | `g` | the id of a gateway (8 bytes) | its sign of life |
//! | `h` | the number of a gateway (2 bytes) | its id, as a lease |
//! | `i` | | the counter of ids |
//! | `j` | the prefix of the keys to delete | a job that deletes them |
//! | `k` | the numbers of a receiving and of a sending gateway (2 bytes each) | the latest message, as a lease |
//! | `l` | the version of a lock (8 bytes), and more | the progress and the chunks of a large commit of version 0.2.0 |
//! | `m` | the id of a gateway and the number of a session (8 bytes each) | the [record](crate::session_record) of a session with temporary objects |
//! | `m` | the same, and the id of a temporary table (4 bytes) | nothing |
//! | `n` | the id of a gateway (8 bytes), a process id and a count (4 bytes each) | the latest notifications of a session |
//! | `o` | the id of a gateway and a number (8 bytes each) | the record of a staged commit |
//! | `p` | the id of a job that builds (8 bytes) | its [`Progress`](crate::Progress) |
//! | `q` | the same | its [`JobStatement`](crate::JobStatement) |
//! | `r` | | the counter of row ids |
//! | `s` | the storage id of a sequence (4 bytes) | its state |
//! | `t` | the id of a table and the storage id of an index or a view (4 bytes each), then key columns | see [`entry`] and [`chunks`] |
//! | `t` | the id of a table and four zero bytes | nothing: see [`moved`] |
//! | `v` | | the version of the catalog |
//! | `w` | the id of a session (8 bytes) | the sessions that it waits for, as a lease |
//! | `x` | the id of a table (4 bytes) and a mode (1 byte) | never any: the key is only locked, for the table |
//! | `y` | the id of a database (4 bytes), the number of arguments (1 byte) and their bits (8 bytes) | likewise, for an advisory lock |

use bytes::Bytes;
use sql_types::{Error, Names, Oid, Result, Type, Value, key, row};

use crate::{ColumnId, DEFAULT_DATABASE, Index, Table, TableMode};

/// All keys begin with this. It is not UTF-8, so no key that people type collides with it.
pub const PREFIX: &[u8] = b"\xffsql/";

/// The key of the passwords that the file of the first superuser has had.
pub const FILE_PASSWORDS: &[u8] = b"\xffsql/a";
/// The key of the catalog's version.
pub const VERSION: &[u8] = b"\xffsql/v";
/// A key that only the first schema change writes. So its timestamp tells this data from any that replaces it.
pub const BIRTH: &[u8] = b"\xffsql/b";
/// The key of the counter of ids.
pub const IDS: &[u8] = b"\xffsql/i";
/// The key of the counter of row ids, which all tables without a primary key share.
pub const ROW_IDS: &[u8] = b"\xffsql/r";
/// The key that says in which cluster the counters were last compared with the data.
pub const REPAIR: &[u8] = b"\xffsql/eb";
/// The key that says that this repair has ended.
pub const REPAIRED: &[u8] = b"\xffsql/ee";
/// What the keys of all descriptors begin with.
pub const DESCRIPTORS: &[u8] = b"\xffsql/c";
/// The key of the lock of a large commit.
pub const LOCK: &[u8] = b"\xffsql/c\0\0\0\0";
/// What the other keys of large commits begin with.
pub const LARGE_COMMITS: &[u8] = b"\xffsql/l";
/// What the keys of the records of all staged commits begin with.
pub const OWNERS: &[u8] = b"\xffsql/o";
/// What the keys of all gateways' records begin with.
pub const GATEWAYS: &[u8] = b"\xffsql/g";
/// What the keys of the leases begin with by which gateways hold their numbers.
pub const PEERS: &[u8] = b"\xffsql/h";
/// What the keys of all messages between gateways begin with.
pub const MAIL: &[u8] = b"\xffsql/k";
/// What the keys of all notifications begin with.
pub const NOTIFICATIONS: &[u8] = b"\xffsql/n";
/// What the keys of the records of all sessions and of their temporary tables begin with.
pub const SESSIONS: &[u8] = b"\xffsql/m";
/// What the keys of all jobs that delete begin with. The rest of such a key is the prefix to delete.
pub const JOBS: &[u8] = b"\xffsql/j";
/// What the keys of the records of all loads begin with.
pub const LOADS: &[u8] = b"\xffsql/f";
/// What the keys of the progress of all jobs that build begin with.
pub const PROGRESS: &[u8] = b"\xffsql/p";
/// What the keys of their statements begin with.
pub const STATEMENTS: &[u8] = b"\xffsql/q";
/// What the keys of the states of all sequences begin with.
pub const SEQUENCES: &[u8] = b"\xffsql/s";
/// What the keys of all rows, index entries and slots begin with.
pub const TABLES: &[u8] = b"\xffsql/t";
const WAITS: &[u8] = b"\xffsql/w";
const TABLE_LOCKS: &[u8] = b"\xffsql/x";
const ADVISORY_LOCKS: &[u8] = b"\xffsql/y";

/// The bit in the id of a storage of chunks. The counter of ids never reaches it.
const CHUNKS: Oid = 1 << 31;

/// Returns the key of the descriptor of a role, a database, or an object of the default database.
#[must_use]
pub fn descriptor(id: Oid) -> Bytes {
    [DESCRIPTORS, &id.to_be_bytes()].concat().into()
}

/// Returns the key of the descriptor of an object in a database. Gateways of 0.2.0 refuse those of other databases.
#[must_use]
pub fn descriptor_in(database: Oid, id: Oid) -> Bytes {
    match database {
        DEFAULT_DATABASE => descriptor(id),
        _ => [DESCRIPTORS, &database.to_be_bytes(), &id.to_be_bytes()].concat().into(),
    }
}

/// Returns the key of the passwords that the owner of a database has had in the file of databases.
#[must_use]
pub fn owner_passwords(database: &str, owner: &str) -> Bytes {
    [FILE_PASSWORDS, database.as_bytes(), b"\0", owner.as_bytes()].concat().into()
}

/// Returns the key of a gateway's record.
#[must_use]
pub fn gateway(id: u64) -> Bytes {
    [GATEWAYS, &id.to_be_bytes()].concat().into()
}

/// Returns the key of a session's record.
#[must_use]
pub fn session(gateway: u64, number: u64) -> Bytes {
    [SESSIONS, &gateway.to_be_bytes(), &number.to_be_bytes()].concat().into()
}

/// Returns the key that says that a table belongs to the session with this record.
#[must_use]
pub fn temporary_table(session: &[u8], table: Oid) -> Bytes {
    [session, &table.to_be_bytes()].concat().into()
}

/// Splits a key under [`SESSIONS`] into the id of its gateway, the number of its session, and the id of its table, if any.
#[must_use]
pub fn split_session(key: &[u8]) -> Option<(u64, u64, Option<Oid>)> {
    let (gateway, rest) = key.strip_prefix(SESSIONS)?.split_first_chunk()?;
    let (number, rest) = rest.split_first_chunk()?;
    let table = rest.first_chunk().copied().map(Oid::from_be_bytes);
    Some((u64::from_be_bytes(*gateway), u64::from_be_bytes(*number), table))
}

/// Returns the key of the job that deletes all keys with this prefix.
#[must_use]
pub fn job(prefix: &[u8]) -> Bytes {
    [JOBS, prefix].concat().into()
}

/// Returns the key of the progress of a job that builds.
#[must_use]
pub fn progress(job: u64) -> Bytes {
    [PROGRESS, &job.to_be_bytes()].concat().into()
}

/// Returns the key of its statement.
#[must_use]
pub fn statement(job: u64) -> Bytes {
    [STATEMENTS, &job.to_be_bytes()].concat().into()
}

/// Returns the key of a sequence's state, for its [`crate::Sequence::storage`].
#[must_use]
pub fn sequence(storage: Oid) -> Bytes {
    [SEQUENCES, &storage.to_be_bytes()].concat().into()
}

/// Returns the key that records the latest `setval` of a sequence, for its [`crate::Sequence::storage`].
#[must_use]
pub fn setval(storage: Oid) -> Bytes {
    [SEQUENCES, &storage.to_be_bytes(), b"v"].concat().into()
}

/// Returns the key under which a session publishes who it waits for.
#[must_use]
pub fn wait(session: u64) -> Bytes {
    [WAITS, &session.to_be_bytes()].concat().into()
}

/// Returns the key that is locked for a mode of a table.
#[must_use]
pub fn table_lock(table: Oid, mode: TableMode) -> Bytes {
    [TABLE_LOCKS, &table.to_be_bytes(), &[mode as u8]].concat().into()
}

/// Undoes [`table_lock`].
#[must_use]
pub fn split_table_lock(key: &[u8]) -> Option<(Oid, TableMode)> {
    let (table, mode) = key.strip_prefix(TABLE_LOCKS)?.split_first_chunk()?;
    Some((Oid::from_be_bytes(*table), *TableMode::ALL.get(usize::from(*mode.first()?))?))
}

/// Returns the key of the advisory lock that one `bigint` names in a database, or two integers.
#[must_use]
pub fn advisory_lock(database: Oid, arguments: u8, bits: u64) -> Bytes {
    [ADVISORY_LOCKS, &database.to_be_bytes(), &[arguments], &bits.to_be_bytes()].concat().into()
}

/// Undoes [`advisory_lock`].
#[must_use]
pub fn split_advisory_lock(key: &[u8]) -> Option<(Oid, u8, u64)> {
    let (database, rest) = key.strip_prefix(ADVISORY_LOCKS)?.split_first_chunk()?;
    let (arguments, bits) = rest.split_first()?;
    Some((Oid::from_be_bytes(*database), *arguments, u64::from_be_bytes(*bits.first_chunk()?)))
}

/// Returns the key that a transaction sets if it gives a row of a table another primary key.
#[must_use]
pub fn moved(table: Oid) -> Bytes {
    storage_prefix(table, 0).into()
}

/// Returns what the keys of all indexes of a table begin with.
#[must_use]
pub fn table_prefix(table: Oid) -> Vec<u8> {
    // There is room for the usual key, so that appending to it does not allocate again.
    let mut prefix = Vec::with_capacity(48);
    prefix.extend_from_slice(TABLES);
    prefix.extend_from_slice(&table.to_be_bytes());
    prefix
}

/// Returns the id of the table that a key belongs to, if any.
#[must_use]
pub fn table_of(key: &[u8]) -> Option<Oid> {
    key.strip_prefix(TABLES)?.first_chunk().copied().map(Oid::from_be_bytes)
}

/// Returns the [`storage_prefix`] of a key, if it belongs to an index or a view.
#[must_use]
pub fn storage_prefix_of(key: &[u8]) -> Option<&[u8]> {
    key.get(..TABLES.len() + 2 * size_of::<Oid>()).filter(|prefix| prefix.starts_with(TABLES))
}

/// Returns the ids of the table and of the storage that a key belongs to, if any.
#[must_use]
pub fn storage_of(key: &[u8]) -> Option<(Oid, Oid)> {
    let [table, storage] = key.strip_prefix(TABLES)?.as_chunks().0.first_chunk()?.map(Oid::from_be_bytes);
    Some((table, storage))
}

/// Returns the id of the storage that has the large values of the rows in another storage.
#[must_use]
pub fn storage_of_chunks(rows: Oid) -> Oid {
    rows | CHUNKS
}

/// Undoes [`storage_of_chunks`], and leaves any other id as it is.
#[must_use]
pub fn storage_of_rows(storage: Oid) -> Oid {
    storage & !CHUNKS
}

/// Returns whether a key has a chunk of a large value.
#[must_use]
pub fn is_chunk(key: &[u8]) -> bool {
    storage_of(key).is_some_and(|(_, storage)| storage & CHUNKS != 0)
}

/// Returns what the keys of the chunks of a large value begin with. The number of a chunk follows (4 bytes).
///
/// They lie in the [storage of chunks](storage_of_chunks), under the first 16 bytes of the BLAKE3 hash of the row's key
/// columns, and the id of the column (2 bytes).
#[must_use]
pub fn chunks(row_key: &[u8], column: ColumnId) -> Bytes {
    let (table, storage) = storage_of(row_key).unwrap_or_default();
    let prefix = storage_prefix(table, storage_of_chunks(storage));
    let hash = blake3::hash(row_key.get(prefix.len()..).unwrap_or_default());
    [&prefix[..], &hash.as_bytes()[..16], &column.to_be_bytes()].concat().into()
}

/// Returns what all keys of an index begin with. Append its columns with `sql_types::key::write`.
#[must_use]
pub fn index_prefix(table: &Table, index: &Index) -> Vec<u8> {
    storage_prefix(table.id, index.storage)
}

/// Returns what all keys of an index, a view or a build begin with.
#[must_use]
pub fn storage_prefix(table: Oid, storage: Oid) -> Vec<u8> {
    let mut prefix = table_prefix(table);
    prefix.extend_from_slice(&storage.to_be_bytes());
    prefix
}

/// Returns the key that a writer sets in place of failing, if its row violates the target of a build. The build then
/// starts over, which shows whether that row is still there.
#[must_use]
pub fn violation(table: Oid, build: Oid) -> Bytes {
    storage_prefix(table, build).into()
}

/// Returns the key and the value that a row has in an index. The row has a value for each of [`Table::row_columns`].
///
/// In the primary index, the value is the whole row, with the columns of its key. A unique index has the primary key
/// as its value, unless one of its columns is NULL. Otherwise the key ends with the primary key, and the value is empty.
#[must_use]
pub fn entry(table: &Table, index: &Index, row: &[Value]) -> (Bytes, Bytes) {
    let mut key = index_prefix(table, index);
    let has_null = write_columns(table, index, row, &mut key);
    let mut value = Vec::new();
    if index.id == table.primary.id {
        value = row::encode(table.row_columns().zip(row));
    } else {
        let out = if index.is_unique() && !has_null { &mut value } else { &mut key };
        write_columns(table, &table.primary, row, out);
    }
    (key.into(), value.into())
}

/// Returns the key that a row has in the primary index.
pub(crate) fn primary_key(table: &Table, row: &[Value]) -> Bytes {
    let mut key = index_prefix(table, &table.primary);
    write_columns(table, &table.primary, row, &mut key);
    key.into()
}

/// Returns the index that a key belongs to, and a whole row that has the values of that key and is otherwise NULL.
pub fn decode_key<'t>(table: &'t Table, key: &[u8], names: &dyn Names) -> Result<(&'t Index, Vec<Value>)> {
    let index = table
        .all_indexes()
        .find_map(|index| Some((index, key.strip_prefix(&index_prefix(table, index)[..])?)));
    let (index, mut rest) = index.ok_or_else(|| Error::internal("a key belongs to no index"))?;
    let mut row = vec![Value::Null; table.row_columns().count()];
    for part in &index.columns {
        let value = key::read(&mut rest, column_type(table, part.column)?, part.direction, names)?;
        if let Some(at) = table.position(part.column) {
            row[at] = value;
        }
    }
    Ok((index, row))
}

/// Appends the values that a row has for the columns of an index. Returns whether one is NULL.
fn write_columns(table: &Table, index: &Index, row: &[Value], out: &mut Vec<u8>) -> bool {
    let mut has_null = false;
    for part in &index.columns {
        let value = table.position(part.column).and_then(|at| row.get(at)).unwrap_or(&Value::Null);
        has_null |= value.is_null();
        key::write(value, part.direction, out);
    }
    has_null
}

/// Returns the key of the row that an entry of a secondary index points to.
pub fn row_key(table: &Table, index: &Index, key: &[u8], value: &[u8], names: &dyn Names) -> Result<Bytes> {
    let mut row_key = index_prefix(table, &table.primary);
    let mut primary = value;
    if value.is_empty() {
        // The prefixes of all indexes have the same length.
        primary = key.get(row_key.len()..).ok_or_else(|| Error::corrupt("an index entry"))?;
        for part in &index.columns {
            key::read(&mut primary, column_type(table, part.column)?, part.direction, names)?;
        }
    }
    row_key.extend_from_slice(primary);
    Ok(row_key.into())
}

fn column_type(table: &Table, id: ColumnId) -> Result<Type> {
    match table.column(id) {
        Some(column) => Ok(column.ty),
        None if id == Table::ROW_ID => Ok(Type::INT8),
        None => Err(Error::internal(format!("table \"{}\" has no column {id}", table.name))),
    }
}

/// Decodes the `wanted` columns of a stored row, and calls `set` with the position in `wanted` and the value of each.
pub fn decode_row(
    table: &Table,
    row: &[u8],
    wanted: &[ColumnId],
    names: &dyn Names,
    mut set: impl FnMut(usize, Value),
) -> Result<()> {
    if wanted.is_empty() {
        return Ok(());
    }
    let mut cells = Vec::with_capacity(table.columns.len() + 1);
    row::columns(row, |id, cell| {
        cells.push((id, cell));
        Ok(())
    })?;
    // The ids ascend, but for the row id at the end.
    let row_id = cells.pop_if(|(id, _)| *id == Table::ROW_ID);
    for (position, &id) in wanted.iter().enumerate() {
        let ty = column_type(table, id)?;
        let stored = match id {
            Table::ROW_ID => row_id.as_ref(),
            _ => cells.binary_search_by_key(&id, |(id, _)| *id).ok().and_then(|at| cells.get(at)),
        };
        let mut value = Value::Null;
        if let Some((_, cell)) = stored {
            value = cell.decode(ty, names)?;
        } else if let Some(missing) = table.column(id).and_then(|column| column.missing.as_ref()) {
            row::columns(missing, |_, cell| cell.decode(ty, names).map(|decoded| value = decoded))?;
        }
        set(position, value);
    }
    Ok(())
}
