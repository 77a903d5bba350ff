//! Names of objects, and where to look for them.

use serde::{Deserialize, Serialize};
use sql_types::Oid;
use sql_types::text::{quote_identifier, quote_literal};

use crate::Catalog;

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

impl Catalog {
    /// Returns a stored default or check as `pg_get_expr` shows it to a session: enums and relations lose their schema if
    /// the search path finds them.
    #[must_use]
    pub fn shorten(&self, expression: &str, path: &SearchPath) -> String {
        let searched = self.searched_schemas(path);
        let finds = |schema: &str, has: &dyn Fn(Oid) -> bool| {
            let first = searched.iter().copied().find(|id| has(*id));
            first.is_some() && first == self.schema_named(schema, path).map(|schema| schema.id)
        };
        let (mut out, mut rest) = (String::new(), expression);
        while let Some(next) = rest.chars().next() {
            let mut length = next.len_utf8();
            if let Some((schema, name, after)) = rest.strip_prefix("::").and_then(qualified)
                && finds(&schema, &|id| self.enum_in(id, &name).is_some())
            {
                out += "::";
                out += &quote_identifier(&name);
                rest = after;
                continue;
            } else if let Some((text, after)) = quoted(rest, '\'').or_else(|| quoted(rest, '"')) {
                if after.starts_with("::regclass")
                    && let Some((schema, name, "")) = qualified(&text)
                    && finds(&schema, &|id| self.relation_in(id, &name).is_some())
                {
                    out += &quote_literal(&quote_identifier(&name));
                    rest = after;
                    continue;
                }
                length = rest.len() - after.len();
            }
            let (copied, after) = rest.split_at(length);
            out += copied;
            rest = after;
        }
        out
    }
}

/// Splits `schema.name` off the front of a text.
fn qualified(text: &str) -> Option<(String, String, &str)> {
    let (schema, rest) = identifier(text)?;
    let (name, rest) = identifier(rest.strip_prefix('.')?)?;
    Some((schema, name, rest))
}

fn identifier(text: &str) -> Option<(String, &str)> {
    quoted(text, '"').or_else(|| {
        let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
        let (name, rest) = text.split_at(end);
        (end > 0).then(|| (name.to_owned(), rest))
    })
}

/// Splits a quoted part off the front of a text, and returns what it stands for.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut contents, mut rest) = (String::new(), text.strip_prefix(quote)?);
    loop {
        let (part, after) = rest.split_once(quote)?;
        contents += part;
        let Some(after) = after.strip_prefix(quote) else { return Some((contents, after)) };
        contents.push(quote);
        rest = after;
    }
}
