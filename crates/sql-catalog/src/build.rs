//! Indexes, views and constraints that many transactions fill or validate, and the records of the jobs that do so.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sql_types::{NoNames, Oid, Type, Value, row};

use crate::{Check, ColumnId, ForeignKey, Index, Table, View, keys};

/// Something that a table is about to get.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Build {
    /// The id of its job.
    pub job: u64,
    /// The ids in its keys. The first identifies the build.
    pub storages: Range<Oid>,
    /// What it builds.
    pub target: Target,
}

/// What a build fills or validates.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Target {
    /// A secondary index.
    Index(Index),
    /// A primary key, with a copy of all rows and indexes.
    PrimaryKey(Index),
    /// A materialized view.
    View(Arc<View>),
    /// `NOT NULL`.
    NotNull(ColumnId),
    /// `CHECK`.
    Check(Check),
    /// A foreign key, and the storage id of the index that it refers to.
    ForeignKey(ForeignKey, Oid),
}

impl Target {
    /// Returns how many storages its build takes.
    #[must_use]
    pub fn storage_count(&self, table: &Table) -> u32 {
        if let Self::PrimaryKey(_) = self { table.storage_count() } else { 1 }
    }

    /// Returns whether both take the same work, whatever their names and ids.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Index(a), Self::Index(b)) | (Self::PrimaryKey(a), Self::PrimaryKey(b)) => {
                (a.kind, &a.columns) == (b.kind, &b.columns)
            }
            (Self::View(a), Self::View(b)) => {
                (&a.query, &a.sources, &a.types, &a.literals) == (&b.query, &b.sources, &b.types, &b.literals)
            }
            (Self::NotNull(a), Self::NotNull(b)) => a == b,
            (Self::Check(a), Self::Check(b)) => a.expression == b.expression,
            (Self::ForeignKey(a, a_storage), Self::ForeignKey(b, b_storage)) => {
                (&a.columns, a.parent_index, &a.parent_columns, a.match_full, a_storage)
                    == (&b.columns, b.parent_index, &b.parent_columns, b.match_full, b_storage)
            }
            _ => false,
        }
    }
}

impl Build {
    /// Returns the id that no other build has.
    #[must_use]
    pub fn id(&self) -> Oid {
        self.storages.start
    }

    /// Returns the indexes that it fills, if any.
    #[must_use]
    pub fn shadow(&self, table: &Table) -> Option<Shadow> {
        let mut table = Table { builds: Vec::new(), ..table.clone() };
        match &self.target {
            Target::Index(index) => {
                table.indexes = vec![Index { storage: self.id(), ..index.clone() }];
                Some(Shadow { table, has_rows: false })
            }
            Target::PrimaryKey(index) => {
                table.primary = index.clone();
                Some(Shadow { table: table.with_storage(self.id()), has_rows: true })
            }
            _ => None,
        }
    }
}

/// The indexes that a build fills.
pub struct Shadow {
    table: Table,
    /// Whether the primary index is among them.
    has_rows: bool,
}

impl Shadow {
    /// Returns the keys and values for a whole row of the table as it is. Only the first key may belong to other rows too.
    /// Its value then tells them apart.
    #[must_use]
    pub fn entries(&self, row: &[Value]) -> Vec<(Bytes, Bytes)> {
        let table = &self.table;
        // Two rows may differ in nothing but their ids.
        let copy = || row::encode(table.row_columns().chain([Table::ROW_ID]).zip(row)).into();
        let copy = self.has_rows.then(|| (keys::primary_key(table, row), copy()));
        copy.into_iter().chain(table.indexes.iter().map(|index| keys::entry(table, index, row))).collect()
    }

    /// Returns whether two values of a first key belong to the same row. A copy of that may be out of date.
    #[must_use]
    pub fn is_same_row(&self, one: &[u8], other: &[u8]) -> bool {
        let id = |copy| {
            let mut last = None;
            row::columns(copy, |id, cell| {
                last = (id == Table::ROW_ID).then_some(cell);
                Ok(())
            })
            .ok()?;
            last?.decode(Type::INT8, &NoNames).ok()
        };
        one == other || self.has_rows && id(one).is_some_and(|own| Some(own) == id(other))
    }

    /// Returns whether the entries depend on a column.
    #[must_use]
    pub fn needs(&self, column: ColumnId) -> bool {
        self.has_rows
            || self.table.all_indexes().flat_map(|index| &index.columns).any(|part| part.column == column)
    }

    /// Returns a table with these indexes.
    #[must_use]
    pub fn table(&self) -> &Table {
        &self.table
    }
}

/// The statement of a job, with all that another gateway needs to run it. Each start of its build writes it anew.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct JobStatement {
    /// The text.
    pub text: String,
    /// The role with whose privileges it runs.
    pub role: Oid,
    /// The name of the database. Only gateways of 0.2.0 read it.
    pub database: String,
    /// The id of the database. Those gateways leave it out, and mean the default one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_id: Option<Oid>,
    /// The settings that its meaning depends on.
    pub settings: Vec<(String, String)>,
    /// What `now` means in it, in microseconds since 2000.
    pub time: i64,
    /// Whether its table is temporary, so that no other session can run it.
    pub is_temporary: bool,
    /// When [`keys::BIRTH`] was written. That changes with an import, after which older timestamps mean nothing.
    pub birth: Option<u64>,
}

/// How far a job is. Every write of the job is conditional on this record.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Progress {
    /// Nothing has happened, and no other gateway may go on.
    Opened,
    /// The build is under way.
    Running {
        /// The keys of the rows that remain, once a step has looked.
        rest: Option<Range<Vec<u8>>>,
    },
    /// A gateway fills indexes from a snapshot, or catches up. Any other gateway has to start over.
    Backfilling {
        /// The id of the build, which its table gets in between.
        build: Oid,
        /// Rises with each step, as a sign of life.
        steps: u64,
    },
    /// The build has seen all rows.
    Filled,
    /// The statement has committed, with this command tag.
    Done(String),
    /// The statement has failed with this message, and will never commit.
    Failed(String),
}
