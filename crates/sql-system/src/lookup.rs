//! Finds relations and types by their names, and names them as a session would.

use std::sync::Arc;

use sql_catalog::{Catalog, Enum, INFORMATION_SCHEMA, Kind, Name, Object, PG_CATALOG, SearchPath};
use sql_functions::Environment;

use sql_types::text::{self, quote_identifier};
use sql_types::{Context, Error, NoNames, Oid, Result, Scalar, Type, bail, error};

use crate::pretty::{is_word, token, without_needless_parentheses};
use crate::relation::Relation;
use crate::{SystemTable, name, unsupported};

/// What the name of a relation means.
#[derive(Clone, Copy, Debug)]
pub enum Found {
    /// An object of the catalog.
    User(Kind, Oid),
    /// A computed table.
    System(&'static SystemTable),
}

impl Found {
    /// Returns the id of the relation.
    #[must_use]
    pub fn id(self) -> Oid {
        match self {
            Self::User(_, id) => id,
            Self::System(table) => table.id,
        }
    }
}

/// Looks up a relation. One that only PostgreSQL's own catalogs have gets `0A000`.
pub fn find_relation(catalog: &Catalog, path: &SearchPath, name: &Name) -> Result<Option<Found>> {
    for schema in catalog.schemas_for(name, path) {
        if let Some((kind, id)) = catalog.relation_in(schema, &name.name) {
            return Ok(Some(Found::User(kind, id)));
        }
        if schema == INFORMATION_SCHEMA || schema == PG_CATALOG && name.name.starts_with("pg_") {
            if let Some(table) =
                SystemTable::all().find(|table| table.schema == schema && table.name == name.name)
            {
                return Ok(Some(Found::System(table)));
            }
            if unsupported::is_relation(schema, &name.name) {
                let schema = &catalog.schema(schema)?.name;
                return Err(Error::unsupported(format!("the system catalog {schema}.{}", name.name)));
            }
        }
    }
    Ok(None)
}

/// Looks up a built-in type or an enum by its `typname`. One that only PostgreSQL has gets `0A000`.
pub fn find_type(catalog: &Catalog, path: &SearchPath, name: &Name) -> Result<Option<Type>> {
    let element = name.name.strip_prefix('_');
    for schema in catalog.schemas_for(name, path) {
        if schema == PG_CATALOG {
            // PostgreSQL has no type `string`, so a user's enum with that name comes first.
            let is_taken = || {
                catalog.schemas_for(name, path).into_iter().any(|id| catalog.enum_in(id, "string").is_some())
            };
            if let Some(ty) = Type::named(&name.name).filter(|_| name.name != "string" || !is_taken()) {
                return Ok(Some(ty));
            }
            if unsupported::is_type(element.unwrap_or(&name.name)) {
                return Err(Error::unsupported(format!("the type {}", name.name)));
            }
        } else if schema == INFORMATION_SCHEMA && unsupported::DOMAINS.contains(&name.name.as_str()) {
            return Err(Error::unsupported(format!("the domain {}", name.name)));
        } else if let Some(ty) = catalog.enum_in(schema, &name.name) {
            return Ok(Some(Type::of(Scalar::Enum(ty.id))));
        } else if let Some((Kind::Table | Kind::View | Kind::MaterializedView, _)) =
            catalog.relation_in(schema, &name.name)
        {
            return Err(Error::unsupported(format!("the row type of \"{}\"", name.name)));
        } else if let Some(ty) = element.and_then(|element| catalog.enum_in(schema, element)) {
            return Ok(Some(Type::of(Scalar::Enum(ty.id)).array()));
        }
    }
    Ok(None)
}

/// A borrowed [`crate::Namespace`].
#[derive(Clone, Copy)]
pub(crate) struct Lookup<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) path: &'a SearchPath,
    /// How the session writes values, if that is known.
    pub(crate) context: Option<Context<'a>>,
}

impl<'a> Lookup<'a> {
    pub(crate) fn of(environment: &'a dyn Environment) -> Self {
        Self {
            catalog: environment.catalog(),
            path: environment.search_path(),
            context: Some(environment.context()),
        }
    }

    pub(crate) fn enumeration(self, id: Oid) -> Option<&'a Arc<Enum>> {
        match self.catalog.object(id) {
            Some(Object::Enum(ty)) => Some(ty),
            _ => None,
        }
    }

    /// Returns the built-in type, enum or array of either with this id.
    pub(crate) fn type_with_id(self, id: Oid) -> Option<Type> {
        let enumeration = |id| self.enumeration(id).map(|_| Type::of(Scalar::Enum(id)));
        Type::with_oid(id)
            .or_else(|| enumeration(id))
            .or_else(|| Some(enumeration(id.checked_sub(1)?)?.array()))
    }

    /// Returns the id of a schema, or fails with `3F000`.
    pub(crate) fn schema_id(self, name: &str) -> Result<Oid> {
        let schema = self.catalog.schema_named(name, self.path);
        schema
            .map(|schema| schema.id)
            .ok_or_else(|| error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist"))
    }

    /// Returns whether this is the temporary schema of another session.
    pub(crate) fn is_of_other_session(self, schema: Oid) -> bool {
        self.path.temporary != Some(schema)
            && matches!(self.catalog.object(schema), Some(Object::Schema(schema)) if schema.gateway.is_some())
    }

    /// Returns the id of a relation, or fails with `42P01`.
    pub(crate) fn relation_id(self, name: &Name) -> Result<Oid> {
        match find_relation(self.catalog, self.path, name)? {
            Some(found) => Ok(found.id()),
            None => bail!(UNDEFINED_TABLE, "relation \"{}\" does not exist", name::display(name)),
        }
    }

    /// Returns the relation that an argument of a function names.
    pub(crate) fn relation_named(self, text: &str) -> Result<Relation<'a>> {
        let name = name::qualified(text)?;
        if let Some(schema) = &name.schema {
            self.schema_id(schema)?;
        }
        Relation::with_id(self.catalog, self.relation_id(&name)?)
            .ok_or_else(|| Error::internal("a name is stale"))
    }

    /// Returns whether the name of a relation finds it without its schema.
    pub(crate) fn is_relation_visible(self, relation: Relation<'_>) -> bool {
        let name = Name { schema: None, name: relation.name.to_owned() };
        matches!(find_relation(self.catalog, self.path, &name), Ok(Some(found)) if found.id() == relation.id)
    }

    /// Returns whether the name of a type finds it without its schema.
    pub(crate) fn is_type_visible(self, ty: Type) -> bool {
        let Scalar::Enum(id) = ty.scalar else { return true };
        self.enumeration(id).is_some_and(|enumeration| {
            let name = Name { schema: None, name: enumeration.name.clone() };
            matches!(find_type(self.catalog, self.path, &name), Ok(Some(found)) if found.scalar == ty.scalar)
        })
    }

    /// Returns the name of a relation as SQL, with its schema unless it is visible.
    pub(crate) fn relation_name(self, relation: Relation<'_>) -> String {
        if self.is_relation_visible(relation) {
            quote_identifier(relation.name)
        } else {
            self.qualify(relation.schema, relation.name)
        }
    }

    /// Returns the name of a type as SQL, with its modifier, and with its schema unless it is visible.
    pub(crate) fn type_name(self, ty: Type) -> String {
        let Scalar::Enum(id) = ty.scalar else { return ty.describe(&NoNames) };
        let name = match self.enumeration(id) {
            Some(enumeration) if self.is_type_visible(ty) => quote_identifier(&enumeration.name),
            Some(enumeration) => self.qualify(enumeration.schema, &enumeration.name),
            None => id.to_string(),
        };
        if ty.is_array { name + "[]" } else { name }
    }

    /// Returns a stored expression as `pg_get_expr` shows it.
    pub(crate) fn expression(self, stored: &str, pretty: bool) -> Result<String> {
        let text = self.shown(stored);
        if pretty { without_needless_parentheses(&text) } else { Ok(text) }
    }

    /// Returns a stored expression with names, instants and intervals as the session would write them.
    pub(crate) fn shown(self, stored: &str) -> String {
        let text = self.catalog.shorten(stored, self.path);
        let local = |token: &str, after: &str| {
            let (context, name) = (self.context?, after.strip_prefix("::")?);
            let (ty, after) = match name.strip_prefix("timestamp") {
                Some(after) => {
                    let after = after.trim_start_matches(|c| matches!(c, '(' | '0'..='9' | ')'));
                    (Type::TIMESTAMPTZ, after.strip_prefix(" with time zone")?)
                }
                None => (
                    Type::INTERVAL,
                    name.strip_prefix("interval").filter(|after| !after.starts_with(is_word))?,
                ),
            };
            let ty = Type { is_array: after.starts_with("[]"), ..ty };
            let value = text::parse(token.strip_prefix('\'')?.strip_suffix('\'')?, ty, context).ok()?;
            Some(format!("'{}'", text::format(&value, ty, context).ok()?))
        };
        let (mut out, mut rest) = (String::new(), text.as_str());
        while let Some(token) = token(&mut rest) {
            out += local(token, rest).as_deref().unwrap_or(token);
        }
        out
    }

    /// Returns a name with its schema, as SQL.
    pub(crate) fn qualify(self, schema: Oid, name: &str) -> String {
        let schema = match self.catalog.schema(schema) {
            Ok(schema) if self.path.temporary != Some(schema.id) => &schema.name,
            _ => "pg_temp",
        };
        format!("{}.{}", quote_identifier(schema), quote_identifier(name))
    }
}
