//! Names of types and relations.

use pg_query::NodeEnum;
use pg_query::protobuf::a_const::Val;
use pg_query::protobuf::{Node, RangeVar, TypeName};
use sql_catalog::Name;
use sql_functions::Environment;
use sql_types::{Error, Result, Scalar, Type, bail, error, text};

use crate::binder::Binder;
use crate::tree::{string, strings};

/// Resolves the name of a type, with its modifier.
pub fn type_name(name: &TypeName, environment: &dyn Environment) -> Result<Type> {
    Binder::new(environment, None).type_name(name)
}

/// Returns the name of a relation.
pub fn relation_name(relation: &RangeVar, environment: &dyn Environment) -> Result<Name> {
    let RangeVar { catalogname, schemaname, relname, location, .. } = relation;
    if !catalogname.is_empty() && catalogname != environment.database() {
        let name = format!("{catalogname}.{schemaname}.{relname}");
        fail!(*location, FEATURE_NOT_SUPPORTED, "cross-database references are not implemented: \"{name}\"");
    }
    Ok(Name { schema: (!schemaname.is_empty()).then(|| schemaname.clone()), name: relname.clone() })
}

/// Returns a name as messages show it.
pub(crate) fn dotted(name: &Name) -> String {
    name.schema.as_ref().map_or_else(|| name.name.clone(), |schema| format!("{schema}.{}", name.name))
}

impl Binder<'_> {
    /// Splits a dotted name into its schema and the rest.
    pub(crate) fn qualified<'n>(&self, parts: &[&'n str]) -> Result<(Option<&'n str>, &'n str)> {
        match *parts {
            [name] => Ok((None, name)),
            [schema, name] => Ok((Some(schema), name)),
            [database, schema, name] if database == self.environment.database() => Ok((Some(schema), name)),
            [_, _, _] => {
                bail!(
                    FEATURE_NOT_SUPPORTED,
                    "cross-database references are not implemented: {}",
                    parts.join(".")
                )
            }
            _ => bail!(SYNTAX_ERROR, "improper qualified name (too many dotted names): {}", parts.join(".")),
        }
    }

    pub(crate) fn require_schema(&self, schema: &str) -> Result<()> {
        match self.catalog().schema_named(schema, self.environment.search_path()) {
            Some(_) => Ok(()),
            None => bail!(INVALID_SCHEMA_NAME, "schema \"{schema}\" does not exist"),
        }
    }

    pub(crate) fn type_name(&mut self, name: &TypeName) -> Result<Type> {
        self.modified_type(name).map_err(|error| error.at(name.location))
    }

    fn modified_type(&mut self, node: &TypeName) -> Result<Type> {
        if node.setof || node.pct_type {
            return Err(Error::unsupported("SETOF or %TYPE"));
        }
        let (schema, name) = self.qualified(&strings(&node.names))?;
        let name = Name { schema: schema.map(str::to_owned), name: name.to_owned() };
        let is_array = !node.array_bounds.is_empty();
        let missing = || {
            error!(
                UNDEFINED_OBJECT,
                "type \"{}{}\" does not exist",
                dotted(&name),
                if is_array { "[]" } else { "" }
            )
        };
        let Some(mut ty) = self.find_type(&name)? else {
            schema.map_or(Ok(()), |schema| self.require_schema(schema))?;
            if sql_system::find_relation(self.catalog(), self.environment.search_path(), &name)?.is_some() {
                return Err(Error::unsupported("using a table as a type"));
            }
            return Err(missing());
        };
        if !node.typmods.is_empty() {
            let arguments: Vec<_> =
                node.typmods.iter().map(|it| self.type_argument(it)).collect::<Result<_>>()?;
            ty = ty.with_arguments(&arguments)?;
        }
        if is_array && (ty.is_array || matches!(ty.scalar, Scalar::Unknown | Scalar::Void)) {
            return Err(missing());
        }
        Ok(if is_array { ty.array() } else { ty })
    }

    /// Looks up a type. Within a view, the name of an enum means what it did when the view was created.
    pub(crate) fn find_type(&mut self, name: &Name) -> Result<Option<Type>> {
        if let Some((_, id)) =
            self.views.current().into_iter().flat_map(|view| &view.types).find(|(known, _)| known == name)
        {
            let ty = Type::of(Scalar::Enum(*id));
            let is_array =
                name.name.starts_with('_') && !self.catalog().enumeration(*id)?.name.starts_with('_');
            return Ok(Some(if is_array { ty.array() } else { ty }));
        }
        let found = sql_system::find_type(self.catalog(), self.environment.search_path(), name)?;
        if let Some(Type { scalar: Scalar::Enum(id), .. }) = found
            && let Some(view) = self.views.dependencies()
            && !view.types.iter().any(|(known, _)| known == name)
        {
            view.types.push((name.clone(), id));
        }
        Ok(found)
    }

    fn type_argument(&self, node: &Node) -> Result<i32> {
        let spelled = match &node.node {
            Some(NodeEnum::AConst(constant)) => match &constant.val {
                Some(Val::Ival(number)) => return Ok(number.ival),
                Some(Val::Fval(number)) => Some(number.fval.as_str()),
                Some(Val::Sval(string)) => Some(string.sval.as_str()),
                _ => None,
            },
            Some(NodeEnum::ColumnRef(name)) if name.fields.len() == 1 => name.fields.first().and_then(string),
            _ => None,
        };
        let Some(spelled) = spelled else {
            bail!(SYNTAX_ERROR, "type modifiers must be simple constants or identifiers")
        };
        let number = text::parse(spelled, Type::INT4, self.environment.context())?.as_int()?;
        i32::try_from(number).map_err(Error::internal)
    }
}
