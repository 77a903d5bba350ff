//! The enums and relations in the text of a stored default or check. They appear only as `::schema.type` and as
//! `'schema.relation'::regclass`.

use std::ops::Range;

use sql_types::Oid;
use sql_types::text::quote_identifier;

use crate::{Catalog, SearchPath, Table};

struct Mention {
    /// Where the name is in the text, with the quotes of a `regclass`.
    place: Range<usize>,
    is_type: bool,
    schema: String,
    name: String,
}

impl Catalog {
    /// Returns the enums and relations that a stored default or check names.
    #[must_use]
    pub fn mentioned(&self, expression: &str) -> Vec<Oid> {
        mentions(expression).iter().filter_map(|mention| self.meaning(mention)).collect()
    }

    /// Returns a stored default or check as `pg_get_expr` shows it to a session: enums and relations lose their schema if
    /// the search path finds them.
    #[must_use]
    pub fn shorten(&self, expression: &str, path: &SearchPath) -> String {
        let (mut out, mut copied) = (String::new(), 0);
        for mention in mentions(expression) {
            let found = self.searched_schemas(path).into_iter().find_map(|id| self.member(id, &mention));
            if found.is_some() && found == self.meaning(&mention) {
                let name = quote_identifier(&mention.name);
                out += &expression[copied..mention.place.start];
                out += &if mention.is_type { name } else { format!("'{}'", name.replace('\'', "''")) };
                copied = mention.place.end;
            }
        }
        out + &expression[copied..]
    }

    fn meaning(&self, mention: &Mention) -> Option<Oid> {
        self.member(self.schema_named(&mention.schema, &SearchPath::default())?.id, mention)
    }

    fn member(&self, schema: Oid, mention: &Mention) -> Option<Oid> {
        if mention.is_type {
            self.enum_in(schema, &mention.name).map(|ty| ty.id)
        } else {
            self.relation_in(schema, &mention.name).map(|(_, id)| id)
        }
    }
}

/// Returns the schema and the name of all that the defaults and checks of a table spell.
pub(crate) fn mentions_in(table: &Table) -> impl Iterator<Item = (String, String)> {
    table.expressions().flat_map(mentions).map(|mention| (mention.schema, mention.name))
}

fn mentions(expression: &str) -> Vec<Mention> {
    let offset = |rest: &str| expression.len() - rest.len();
    let (mut all, mut rest) = (Vec::new(), expression);
    while let Some(next) = rest.chars().next() {
        let start = offset(rest);
        if let Some((schema, name, after)) = rest.strip_prefix("::").and_then(qualified) {
            all.push(Mention { place: start + 2..offset(after), is_type: true, schema, name });
            rest = after;
        } else if let Some((text, after)) = quoted(rest, '\'').or_else(|| quoted(rest, '"')) {
            if next == '\''
                && after.starts_with("::regclass")
                && let Some((schema, name, "")) = qualified(&text)
            {
                all.push(Mention { place: start..offset(after), is_type: false, schema, name });
            }
            rest = after;
        } else {
            rest = &rest[next.len_utf8()..];
        }
    }
    all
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
