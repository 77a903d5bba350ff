//! The computed tables, with the ids and columns of PostgreSQL 18. Types that only its catalogs use are replaced:
//! `pg_node_tree` and `aclitem` by `text`, `xid` by `oid`, and the domains of `information_schema` by their base types.

mod empty;
mod information_schema;
mod pg_catalog;

pub(crate) use pg_catalog::{COLLATIONS, Description, class};

use crate::SystemTable;

pub(crate) static ALL: &[&[SystemTable]] = &[
    pg_catalog::relations::TABLES,
    pg_catalog::constraints::TABLES,
    pg_catalog::types::TABLES,
    pg_catalog::objects::TABLES,
    pg_catalog::databases::TABLES,
    pg_catalog::server::TABLES,
    pg_catalog::views::TABLES,
    information_schema::relations::TABLES,
    information_schema::constraints::TABLES,
    empty::TABLES,
];
