//! The databases, with their settings and comments.

use super::{DEFAULT_TABLESPACE, class};
use crate::table::{NULL, table};
use crate::{SystemTable, role};

/// The number of the encoding `UTF8`.
const UTF8: i32 = 6;

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_database", 1262, |scope| for it in scope.catalog.databases() => {
        oid: OID = it.id,
        datname: NAME = &it.name,
        datdba: OID = it.access.owner,
        encoding: INT4 = UTF8,
        datlocprovider: CHAR = 'c',
        datistemplate: BOOL = it.is_template,
        datallowconn: BOOL = it.allows_connections,
        dathasloginevt: BOOL = false,
        datconnlimit: INT4 = -1,
        datfrozenxid: OID = 0,
        datminmxid: OID = 0,
        dattablespace: OID = DEFAULT_TABLESPACE,
        datcollate: TEXT = "C",
        datctype: TEXT = "C",
        datlocale: TEXT = NULL,
        daticurules: TEXT = NULL,
        datcollversion: TEXT = NULL,
        datacl: [TEXT] = role::database_acl(scope.environment, it),
    }),
    table!("pg_db_role_setting", 2964, |scope| for it in scope.catalog.databases().filter(|it| !it.settings.is_empty()) => {
        setdatabase: OID = it.id,
        setrole: OID = 0,
        setconfig: [TEXT] = Vec::from_iter(it.settings.iter().map(|(name, value)| format!("{name}={value}"))),
    }),
    table!("pg_shdescription", 2396, |scope| for it in scope.catalog.databases().filter(|it| it.comment.is_some()) => {
        objoid: OID = it.id,
        classoid: OID = class::DATABASE,
        description: TEXT = it.comment.as_ref(),
    }),
];
