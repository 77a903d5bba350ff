//! Finds the objects that a statement names, and the schemas for new ones.

use std::sync::Arc;

use pg_query::protobuf::{CreateSchemaStmt, ObjectType, RangeVar};
use sql_catalog::{
    Access, Catalog, Column, INFORMATION_SCHEMA, Kind, Name, Object, PG_CATALOG, Privileges, Schema,
    SearchPath, Table,
};
use sql_system::Found;
use sql_types::{Error, Oid, Result, Scalar, bail, error};

use crate::change::Change;
use crate::syntax::{keyword, optional, range_var, refuse};

impl Change<'_> {
    pub fn schema_named(&self, name: &str) -> Result<Oid> {
        let schema = self.draft.schema_named(name, &self.path).map(|schema| schema.id);
        schema.ok_or_else(|| error!(INVALID_SCHEMA_NAME, "schema \"{name}\" does not exist"))
    }

    /// Looks up a schema that the role owns.
    pub fn owned_schema(&self, name: &str) -> Result<Oid> {
        let id = self.schema_named(name)?;
        self.require_owner(id).map(|()| id)
    }

    /// Returns a name whose schema, if it has one, exists.
    fn name(&self, relation: &RangeVar) -> Result<Name> {
        let name = sql_bind::relation_name(relation, self.session)?;
        name.schema.as_deref().map(|schema| self.schema_named(schema)).transpose()?;
        Ok(name)
    }

    /// Looks up a relation that the role owns.
    pub fn relation(&self, relation: &RangeVar) -> Result<(Kind, Oid)> {
        let (kind, id) = self.any_relation(relation)?;
        self.require_owner(id).map(|()| (kind, id))
    }

    /// Looks up a table on which the role has a privilege.
    pub fn table_with(&self, privilege: Privileges, relation: &RangeVar) -> Result<Oid> {
        match self.any_relation(relation)? {
            (Kind::Table, id) => self.require(id, privilege).map(|()| id),
            _ => Err(wrong_kind(&relation.relname, Kind::Table)),
        }
    }

    /// Looks up a relation, whoever owns it. The caller has to check the privileges.
    pub fn any_relation(&self, relation: &RangeVar) -> Result<(Kind, Oid)> {
        let name = self.name(relation)?;
        match sql_system::find_relation(&self.draft, &self.path, &name)? {
            Some(Found::User(kind, id)) => {
                let schema = place(&self.draft, id)?.0;
                self.check_own(schema)?;
                self.require(schema, Privileges::USAGE)?;
                Ok((kind, id))
            }
            Some(Found::System(_)) => {
                bail!(INSUFFICIENT_PRIVILEGE, "permission denied: \"{}\" is a system catalog", name.name)
            }
            None => {
                let schema = name.schema.map(|schema| schema + ".").unwrap_or_default();
                bail!(UNDEFINED_TABLE, "relation \"{schema}{}\" does not exist", name.name)
            }
        }
    }

    /// Looks up a relation of this kind that the role owns.
    pub fn relation_of(&self, kind: Kind, relation: &RangeVar) -> Result<Oid> {
        match self.relation(relation)? {
            (found, id) if found == kind => Ok(id),
            _ => Err(wrong_kind(&relation.relname, kind)),
        }
    }

    /// Looks up the relation of `ALTER`. `ALTER TABLE` takes any kind. With `IF EXISTS`, there may be none.
    pub fn altered(
        &mut self,
        object: ObjectType,
        relation: &RangeVar,
        if_exists: bool,
    ) -> Result<Option<(Kind, Oid)>> {
        let wanted =
            kind_of(object).ok_or_else(|| Error::unsupported(format!("ALTER {}", keyword(object))))?;
        match self.relation(relation) {
            Ok((kind, id)) if kind == wanted || wanted == Kind::Table => Ok(Some((kind, id))),
            Ok(_) => Err(wrong_kind(&relation.relname, wanted)),
            Err(error) => self.skip_or_fail(if_exists && is_missing(&error), error).map(|()| None),
        }
    }

    /// Looks up an enum that the role owns.
    pub fn enum_named(&self, parts: &[&str]) -> Result<Oid> {
        let id = self.any_enum(parts)?;
        self.require_owner(id).map(|()| id)
    }

    /// Looks up an enum, whoever owns it. The caller has to check the privileges.
    pub fn any_enum(&self, parts: &[&str]) -> Result<Oid> {
        let name = self.name(&range_var(parts)?)?;
        match sql_system::find_type(&self.draft, &self.path, &name)? {
            Some(ty) => match ty.scalar {
                Scalar::Enum(id) if !ty.is_array => {
                    self.require(place(&self.draft, id)?.0, Privileges::USAGE).map(|()| id)
                }
                _ => bail!(WRONG_OBJECT_TYPE, "{} is not an enum", self.type_text(ty)),
            },
            None => bail!(UNDEFINED_OBJECT, "type \"{}\" does not exist", parts.join(".")),
        }
    }

    pub fn is_temporary(&self, schema: Oid) -> bool {
        self.draft.schema(schema).is_ok_and(|schema| schema.gateway.is_some())
    }

    /// Refuses to touch the temporary schema of another session.
    pub fn check_own(&self, schema: Oid) -> Result<()> {
        let foreign = self.is_temporary(schema) && self.path.temporary != Some(schema);
        refuse(&[(foreign, "using the temporary objects of another session")])
    }

    /// Returns the schema for a new object, and creates it if it is the temporary one.
    pub async fn schema_for(&mut self, relation: &RangeVar) -> Result<Oid> {
        let name = sql_bind::relation_name(relation, self.session)?;
        let temporary = relation.relpersistence == "t";
        let exists = |name: &&str| *name == "pg_temp" || self.draft.schema_named(name, &self.path).is_some();
        let first = self.path.schemas.iter().map(String::as_str).find(exists);
        let schema = match name.schema.as_deref().or(temporary.then_some("pg_temp")).or(first) {
            Some("pg_temp") => self.temporary_schema().await?,
            Some(schema) => self.schema_named(schema)?,
            None => bail!(INVALID_SCHEMA_NAME, "no schema has been selected to create in"),
        };
        if temporary && !self.is_temporary(schema) {
            bail!(INVALID_TABLE_DEFINITION, "cannot create temporary relation in non-temporary schema");
        }
        if relation.relpersistence == "u" && self.is_temporary(schema) {
            bail!(INVALID_TABLE_DEFINITION, "only temporary relations may be created in temporary schemas");
        }
        self.check_own(schema)?;
        check_not_built_in(schema)?;
        self.require(schema, Privileges::CREATE)?;
        Ok(schema)
    }

    async fn temporary_schema(&mut self) -> Result<Oid> {
        if let Some(id) = self.path.temporary {
            return Ok(id);
        }
        let id = self.new_ids(1).await?;
        let (name, gateway) = (self.request.temporary_schema.to_owned(), Some(self.request.gateway));
        // Its session may change its role. Other sessions cannot use it anyway.
        let access = Access::default().public(Privileges::USAGE | Privileges::CREATE);
        self.draft.put(Object::Schema(Arc::new(Schema { id, name, gateway, comment: None, access })));
        self.path = Arc::new(SearchPath { temporary: Some(id), schemas: self.path.schemas.clone() });
        Ok(id)
    }

    pub async fn create_schema(&mut self, statement: &CreateSchemaStmt) -> Result<()> {
        refuse(&[(!statement.schema_elts.is_empty(), "CREATE SCHEMA with objects")])?;
        self.require_new_schemas()?;
        let owner =
            statement.authrole.as_ref().map_or(Ok(self.session.role()), |role| self.new_owner(role))?;
        let scope = self.scope();
        let name = optional(&statement.schemaname)
            .or(sql_system::role_name(&scope, owner))
            .unwrap_or_default()
            .to_owned();
        check_schema_name(&name)?;
        if self.schema_named(&name).is_ok() {
            let error = error!(DUPLICATE_SCHEMA, "schema \"{name}\" already exists");
            return self.skip_or_fail(statement.if_not_exists, error);
        }
        let id = self.new_ids(1).await?;
        self.draft.put(Object::Schema(Arc::new(Schema {
            id,
            name,
            gateway: None,
            comment: None,
            access: Access::of(owner),
        })));
        Ok(())
    }

    /// Fails if a schema has a relation with this name.
    pub fn check_no_relation(&self, schema: Oid, name: &str) -> Result<()> {
        if self.draft.relation_in(schema, name).is_some() {
            bail!(DUPLICATE_TABLE, "relation \"{name}\" already exists");
        }
        Ok(())
    }

    /// Fails if a schema has a type with this name. Tables and views count, as they are types in PostgreSQL.
    pub fn check_no_type(&self, schema: Oid, name: &str) -> Result<()> {
        let is_row_type = matches!(
            self.draft.relation_in(schema, name),
            Some((Kind::Table | Kind::View | Kind::MaterializedView, _))
        );
        if is_row_type || self.draft.enum_in(schema, name).is_some() {
            bail!(DUPLICATE_OBJECT, "type \"{name}\" already exists");
        }
        Ok(())
    }

    /// Returns whether the name for a new relation is free. If it is not, that is an error without `IF NOT EXISTS`.
    pub fn is_free(&mut self, schema: Oid, name: &str, if_not_exists: bool) -> Result<bool> {
        match self.check_no_relation(schema, name) {
            Ok(()) => self.check_no_type(schema, name).map(|()| true),
            Err(error) => self.skip_or_fail(if_not_exists, error).map(|()| false),
        }
    }
}

/// Returns the schema and the name of a relation or an enum.
pub(crate) fn place(catalog: &Catalog, id: Oid) -> Result<(Oid, &str)> {
    Ok(match (catalog.object(id), catalog.index(id)) {
        (Some(Object::Table(table)), _) => (table.schema, &table.name),
        (Some(Object::View(view)), _) => (view.schema, &view.name),
        (Some(Object::Sequence(sequence)), _) => (sequence.schema, &sequence.name),
        (Some(Object::Enum(ty)), _) => (ty.schema, &ty.name),
        (_, Some((table, index))) => (table.schema, &index.name),
        _ => return Err(Error::internal(format!("no schema has the object {id}"))),
    })
}

pub(crate) fn column_of<'t>(table: &'t Table, name: &str) -> Result<&'t Column> {
    table.column_named(name).ok_or_else(|| no_column(&table.name, name))
}

pub(crate) fn no_column(relation: &str, name: &str) -> Error {
    error!(UNDEFINED_COLUMN, "column \"{name}\" of relation \"{relation}\" does not exist")
}

/// Returns whether a lookup failed in a way that `IF EXISTS` forgives.
pub(crate) fn is_missing(error: &Error) -> bool {
    use sql_types::SqlState as S;
    [S::UNDEFINED_TABLE, S::UNDEFINED_OBJECT, S::INVALID_SCHEMA_NAME].contains(&error.state)
}

pub(crate) fn kind_of(object: ObjectType) -> Option<Kind> {
    match object {
        ObjectType::ObjectTable => Some(Kind::Table),
        ObjectType::ObjectView => Some(Kind::View),
        ObjectType::ObjectMatview => Some(Kind::MaterializedView),
        ObjectType::ObjectSequence => Some(Kind::Sequence),
        ObjectType::ObjectIndex => Some(Kind::Index),
        _ => None,
    }
}

pub(crate) fn wrong_kind(name: &str, wanted: Kind) -> Error {
    let wanted = match wanted {
        Kind::Table => "a table",
        Kind::View => "a view",
        Kind::MaterializedView => "a materialized view",
        Kind::Sequence => "a sequence",
        Kind::Index => "an index",
    };
    error!(WRONG_OBJECT_TYPE, "\"{name}\" is not {wanted}")
}

pub(crate) fn check_not_built_in(schema: Oid) -> Result<()> {
    if schema == PG_CATALOG {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to change the schema pg_catalog");
    }
    refuse(&[(schema == INFORMATION_SCHEMA, "changing information_schema")])
}

pub(crate) fn check_schema_name(name: &str) -> Result<()> {
    if name.starts_with("pg_") {
        return Err(error!(RESERVED_NAME, "unacceptable schema name \"{name}\"")
            .with_detail("The prefix \"pg_\" is reserved for system schemas."));
    }
    Ok(())
}
