//! Reads the parts of the parse tree that several statements share.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{DefElem, Node, ObjectType, RangeVar};
use sql_types::{Error, Result, Type, bail, error};

/// Returns the error for a parse tree that the grammar cannot produce.
pub(crate) fn malformed() -> Error {
    Error::internal("the parse tree of a schema change has an unexpected shape")
}

/// Returns a part that the grammar requires.
pub(crate) fn required<T>(part: &Option<T>) -> Result<&T> {
    part.as_ref().ok_or_else(malformed)
}

/// Refuses the first of these clauses that is present.
pub(crate) fn refuse(clauses: &[(bool, &str)]) -> Result<()> {
    clauses.iter().find(|(present, _)| *present).map_or(Ok(()), |(_, what)| Err(Error::unsupported(what)))
}

/// Returns a text of the parse tree, in which an empty one means none.
pub(crate) fn optional(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

pub(crate) fn string(node: &Node) -> Result<&str> {
    match &node.node {
        Some(N::String(string)) => Ok(&string.sval),
        _ => Err(malformed()),
    }
}

pub(crate) fn string_node(text: &str) -> Node {
    Node { node: Some(N::String(pg_query::protobuf::String { sval: text.to_owned() })) }
}

pub(crate) fn strings(nodes: &[Node]) -> Result<Vec<&str>> {
    nodes.iter().map(string).collect()
}

/// Returns the parts of a dotted name.
pub(crate) fn dotted(node: &Node) -> Result<Vec<&str>> {
    match &node.node {
        Some(N::List(list)) => strings(&list.items),
        Some(N::TypeName(name)) => strings(&name.names),
        _ => Ok(vec![string(node)?]),
    }
}

/// Returns the relation for the parts of a dotted name.
pub(crate) fn range_var(parts: &[&str]) -> Result<RangeVar> {
    let (catalog, schema, name) = match *parts {
        [name] => ("", "", name),
        [schema, name] => ("", schema, name),
        [catalog, schema, name] => (catalog, schema, name),
        _ => bail!(SYNTAX_ERROR, "improper qualified name (too many dotted names): {}", parts.join(".")),
    };
    let (catalogname, schemaname, relname) = (catalog.to_owned(), schema.to_owned(), name.to_owned());
    Ok(RangeVar { catalogname, schemaname, relname, location: -1, ..RangeVar::default() })
}

/// Returns the name of something built in, without `pg_catalog`.
pub(crate) fn built_in_name(nodes: &[Node]) -> Result<String> {
    let parts = strings(nodes)?;
    Ok(parts.strip_prefix(&["pg_catalog"]).unwrap_or(&parts).join("."))
}

pub(crate) fn definitions(nodes: &[Node]) -> Result<Vec<&DefElem>> {
    let definitions = nodes.iter().map(|node| match &node.node {
        Some(N::DefElem(definition)) => Ok(&**definition),
        _ => Err(malformed()),
    });
    definitions.collect()
}

/// Returns the value of an option as text.
pub(crate) fn argument(definition: &DefElem) -> Result<Option<String>> {
    let Some(node) = &definition.arg else { return Ok(None) };
    Ok(Some(match &node.node {
        Some(N::Integer(number)) => number.ival.to_string(),
        Some(N::Float(number)) => number.fval.clone(),
        Some(N::Boolean(flag)) => flag.boolval.to_string(),
        _ => dotted(node)?.join("."),
    }))
}

/// Adds the storage parameters of `WITH` or `SET` to `options`. All that it accepts are hints for PostgreSQL's storage.
pub(crate) fn set_options(mut options: Vec<String>, nodes: &[Node]) -> Result<Vec<String>> {
    let mut seen = Vec::new();
    for definition in definitions(nodes)? {
        let (name, value) =
            (&*definition.defname, argument(definition)?.unwrap_or_else(|| "true".to_owned()));
        refuse(&[(!definition.defnamespace.is_empty(), "a storage parameter with a namespace")])?;
        if seen.contains(&name) {
            bail!(INVALID_PARAMETER_VALUE, "parameter \"{name}\" specified more than once");
        }
        seen.push(name);
        match name {
            "fillfactor" if value.parse().is_ok_and(|percent: i32| (10..=100).contains(&percent)) => {}
            "autovacuum_enabled" if matches!(&*value, "true" | "false" | "on" | "off" | "1" | "0") => {}
            "fillfactor" | "autovacuum_enabled" => {
                bail!(INVALID_PARAMETER_VALUE, "invalid value for option \"{name}\": {value}")
            }
            "oids" if matches!(&*value, "false" | "off" | "0") => continue,
            _ => return Err(Error::unsupported(format!("the storage parameter \"{name}\""))),
        }
        reset_option(&mut options, name);
        options.push(format!("{name}={value}"));
    }
    Ok(options)
}

pub(crate) fn reset_option(options: &mut Vec<String>, name: &str) {
    options.retain(|option| option.split('=').next() != Some(name));
}

/// Accepts a `COLLATE` clause if it names the only order that there is.
pub(crate) fn check_collation(name: &[Node], ty: Type) -> Result<()> {
    if name.is_empty() {
        return Ok(());
    }
    let name = built_in_name(name)?;
    if !matches!(&*name, "default" | "C" | "POSIX" | "ucs_basic") {
        return Err(Error::unsupported(format!("the collation \"{name}\"")));
    }
    match Type::of(ty.scalar) {
        Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::NAME => Ok(()),
        _ => Err(error!(DATATYPE_MISMATCH, "collations are not supported by this type")),
    }
}

/// Refuses a tablespace or an access method other than the default.
pub(crate) fn check_storage(tablespace: &str, method: &str, default_method: &str) -> Result<()> {
    refuse(&[
        (!matches!(tablespace, "" | "pg_default"), "a tablespace"),
        (!method.is_empty() && method != default_method, &format!("the access method \"{method}\"")),
    ])
}

/// Returns how statements spell a kind of object, such as `FOREIGN TABLE`.
pub(crate) fn keyword(object: ObjectType) -> String {
    match object {
        ObjectType::ObjectMatview => "MATERIALIZED VIEW".to_owned(),
        other => other.as_str_name().trim_start_matches("OBJECT_").replace('_', " "),
    }
}
