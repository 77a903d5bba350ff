//! Names of objects, and where to look for them.

use serde::{Deserialize, Serialize};
use sql_types::Oid;

/// The name of an object, as a statement spells it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Name {
    /// The schema, if it is given.
    pub schema: Option<String>,
    /// The name within the schema.
    pub name: String,
}

/// Where a session looks for names without a schema: in its temporary schema, in `pg_catalog`, and then in these.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct SearchPath {
    /// The setting `search_path`. These schemas need not exist.
    pub schemas: Vec<String>,
    /// The temporary schema of the session, once it has one.
    pub temporary: Option<Oid>,
}
