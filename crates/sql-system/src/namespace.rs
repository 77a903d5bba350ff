//! The catalog as values need it: the labels of enums, and the names of the `reg` types.

use std::sync::Arc;

use sql_catalog::{Catalog, SearchPath};

use sql_types::text::quote_identifier;
use sql_types::{Error, Label, Names, Oid, Result, Scalar, Type, bail};

use crate::lookup::Lookup;
use crate::procedure::Procedure;
use crate::relation::Relation;
use crate::{find_type, name};

/// The catalog, as one session sees it.
#[derive(Clone, Debug)]
pub struct Namespace {
    /// The objects.
    pub catalog: Catalog,
    /// Where to look for names.
    pub search_path: Arc<SearchPath>,
}

impl Namespace {
    fn lookup(&self) -> Lookup<'_> {
        Lookup { catalog: &self.catalog, path: &self.search_path, context: None }
    }
}

impl Names for Namespace {
    fn labels(&self, ty: Oid) -> &[Arc<Label>] {
        self.lookup().enumeration(ty).map_or(&[], |ty| &ty.labels)
    }

    fn is_uncommitted(&self, ty: Oid, label: &Label) -> bool {
        self.catalog.is_uncommitted(ty, label)
    }

    fn enum_name(&self, ty: Oid) -> Option<&str> {
        Some(&self.lookup().enumeration(ty)?.name)
    }

    fn name_of(&self, kind: Scalar, oid: Oid) -> Option<String> {
        let lookup = self.lookup();
        let relation = || Some(lookup.relation_name(Relation::with_id(&self.catalog, oid)?));
        match kind {
            Scalar::RegClass => relation(),
            Scalar::RegType => lookup.type_with_id(oid).map(|ty| lookup.type_name(ty)).or_else(relation),
            Scalar::RegNamespace => Some(quote_identifier(&self.catalog.schema(oid).ok()?.name)),
            Scalar::RegProc => Some(Procedure::with_id(oid)?.display_name()),
            _ => None,
        }
    }

    fn oid_of(&self, kind: Scalar, text: &str) -> Result<Oid> {
        let lookup = self.lookup();
        match kind {
            Scalar::RegClass => lookup.relation_id(&name::qualified(text)?),
            Scalar::RegType => Ok(parse_type(lookup, text)?.oid()),
            Scalar::RegNamespace => lookup.schema_id(&name::simple(text)?),
            Scalar::RegProc => Ok(Procedure::named(&name::qualified(text)?)?.id),
            _ => Err(Error::internal("the type has no names")),
        }
    }
}

/// Returns the type that a text such as `character varying(10)[]` names.
pub(crate) fn parse_type(lookup: Lookup<'_>, text: &str) -> Result<Type> {
    let name::TypeName { name, arguments, is_array } = name::of_type(text)?;
    if let Some(schema) = &name.schema {
        lookup.schema_id(schema)?;
    }
    let Some(mut ty) = find_type(lookup.catalog, lookup.path, &name)? else {
        bail!(UNDEFINED_OBJECT, "type \"{}\" does not exist", name::display(&name));
    };
    if !arguments.is_empty() {
        ty = ty.with_arguments(&arguments)?;
    }
    Ok(if is_array { ty.array() } else { ty })
}
