//! `RENAME` and `SET SCHEMA`.

use pg_query::protobuf::{AlterObjectSchemaStmt, ObjectType, RenameStmt};
use sql_catalog::{Catalog, Kind, Privileges};
use sql_types::{Oid, Result, bail};

use crate::change::Change;
use crate::column::check_column_name;
use crate::lookup::{check_not_built_in, check_schema_name, column_of, no_column, place};
use crate::naming::{Rule, check_no_rule, no_rule, rule_named};
use crate::sequence::owned_by;
use crate::syntax::{dotted, keyword, refuse, required};

impl Change<'_> {
    pub fn rename(&mut self, statement: &RenameStmt) -> Result<()> {
        let before = Catalog::clone(&self.draft);
        let (old, new) = (&*statement.subname, statement.newname.clone());
        match statement.rename_type() {
            ObjectType::ObjectSchema => self.rename_schema(old, new)?,
            ObjectType::ObjectRole => return self.rename_role(old, new),
            ObjectType::ObjectType => {
                let id = self.enum_named(&dotted(required(&statement.object)?)?)?;
                self.check_no_type(place(&self.draft, id)?.0, &new)?;
                self.draft.edit_enum(id, |ty| ty.name = new)?;
            }
            renamed => {
                // Like `ALTER TABLE`, these take any kind of relation.
                let object = match renamed {
                    ObjectType::ObjectColumn | ObjectType::ObjectTabconstraint | ObjectType::ObjectIndex => {
                        ObjectType::ObjectTable
                    }
                    other => other,
                };
                refuse(&[(statement.relation.is_none(), &format!("ALTER {}", keyword(renamed)))])?;
                let relation = required(&statement.relation)?;
                let Some((kind, id)) = self.altered(object, relation, statement.missing_ok)? else {
                    return Ok(());
                };
                match renamed {
                    ObjectType::ObjectColumn => self.rename_column(kind, id, old, new)?,
                    ObjectType::ObjectTabconstraint if kind != Kind::Table => {
                        return Err(no_rule(&relation.relname, old));
                    }
                    ObjectType::ObjectTabconstraint => self.rename_constraint(id, old, new)?,
                    _ => {
                        self.require(place(&self.draft, id)?.0, Privileges::CREATE)?;
                        self.rename_relation(kind, id, new)?;
                    }
                }
            }
        }
        self.reprint(&before)
    }

    fn rename_schema(&mut self, old: &str, new: String) -> Result<()> {
        let id = self.owned_schema(old)?;
        self.require_new_schemas()?;
        if self.schema_named(&new).is_ok() {
            bail!(DUPLICATE_SCHEMA, "schema \"{new}\" already exists");
        }
        check_schema_name(&new)?;
        check_not_built_in(id)?;
        refuse(&[(self.is_temporary(id), "renaming a temporary schema")])?;
        self.draft.edit_schema(id, |schema| schema.name = new)
    }

    fn rename_relation(&mut self, kind: Kind, id: Oid, new: String) -> Result<()> {
        let schema = place(&self.draft, id)?.0;
        self.check_no_relation(schema, &new)?;
        if matches!(kind, Kind::Table | Kind::View | Kind::MaterializedView) {
            self.check_no_type(schema, &new)?;
        }
        if let Some((table, _)) = self.draft.index(id).filter(|(_, index)| index.is_constraint()) {
            check_no_rule(table, &new)?;
        }
        match kind {
            Kind::Table => self.draft.edit_table(id, |table| table.name = new),
            Kind::View | Kind::MaterializedView => self.draft.edit_view(id, |view| view.name = new),
            Kind::Sequence => self.draft.edit_sequence(id, |sequence| sequence.name = new),
            Kind::Index => self.draft.edit_index(id, |index| index.name = new),
        }
    }

    fn rename_column(&mut self, kind: Kind, id: Oid, old: &str, new: String) -> Result<()> {
        match kind {
            Kind::Table => {
                let table = self.table(id)?;
                let column = column_of(&table, old)?.id;
                check_column_name(&table, &new)?;
                self.draft.edit_column(id, column, |column| column.name = new)
            }
            Kind::View | Kind::MaterializedView => self.draft.edit_view(id, |view| {
                let position = |name: &str| view.columns.iter().position(|column| column.name == name);
                let at = position(old).ok_or_else(|| no_column(&view.name, old))?;
                if position(&new).is_some() {
                    bail!(DUPLICATE_COLUMN, "column \"{new}\" of relation \"{}\" already exists", view.name);
                }
                view.columns[at].name = new;
                Ok(())
            })?,
            _ => bail!(
                WRONG_OBJECT_TYPE,
                "cannot rename columns of relation \"{}\"",
                place(&self.draft, id)?.1
            ),
        }
    }

    fn rename_constraint(&mut self, table: Oid, old: &str, new: String) -> Result<()> {
        let rule = rule_named(self.draft.table(table)?, old)?;
        if let Rule::Key(index) = rule {
            return self.rename_relation(Kind::Index, index, new);
        }
        check_no_rule(self.draft.table(table)?, &new)?;
        self.draft.edit_table(table, |table| {
            let names = (table.checks.iter_mut().map(|check| &mut check.name))
                .chain(table.foreign_keys.iter_mut().map(|key| &mut key.name))
                .chain(table.columns.iter_mut().filter_map(|column| column.not_null_name.as_mut()));
            names.filter(|name| *name == old).for_each(|name| name.clone_from(&new));
            table.checks.sort_by(|a, b| a.name.cmp(&b.name));
        })
    }

    pub fn set_schema(&mut self, statement: &AlterObjectSchemaStmt) -> Result<()> {
        let before = Catalog::clone(&self.draft);
        let (kind, id) = match (statement.object_type(), &statement.relation) {
            (ObjectType::ObjectType, _) => (None, self.enum_named(&dotted(required(&statement.object)?)?)?),
            (object, None) => return refuse(&[(true, &format!("ALTER {}", keyword(object)))]),
            (object, Some(relation)) => match self.altered(object, relation, statement.missing_ok)? {
                Some((kind, id)) => (Some(kind), id),
                None => return Ok(()),
            },
        };
        let (old, name) = place(&before, id)?;
        if kind == Some(Kind::Index) {
            bail!(WRONG_OBJECT_TYPE, "cannot change schema of index \"{name}\"");
        }
        let is_temporary = self.is_temporary(old) || statement.newschema.starts_with("pg_temp");
        refuse(&[
            (
                before.sequence(id).is_ok_and(|it| it.owner.is_some()),
                "moving an owned sequence into another schema",
            ),
            (is_temporary, "moving objects into or out of temporary schemas"),
        ])?;
        let schema = self.schema_named(&statement.newschema)?;
        check_not_built_in(schema)?;
        self.require(schema, Privileges::CREATE)?;
        if schema == old {
            return Ok(());
        }
        if kind.is_some() {
            self.check_no_relation(schema, name)?;
        }
        if kind != Some(Kind::Sequence) {
            self.check_no_type(schema, name)?;
        }
        match kind {
            None => self.draft.edit_enum(id, |ty| ty.schema = schema)?,
            Some(Kind::View | Kind::MaterializedView) => {
                self.draft.edit_view(id, |view| view.schema = schema)?
            }
            Some(Kind::Sequence) => self.draft.edit_sequence(id, |sequence| sequence.schema = schema)?,
            Some(_) => self.move_table(id, schema)?,
        }
        self.reprint(&before)
    }

    /// Moves a table with its indexes and sequences.
    fn move_table(&mut self, id: Oid, schema: Oid) -> Result<()> {
        self.draft
            .table(id)?
            .all_indexes()
            .try_for_each(|index| self.check_no_relation(schema, &index.name))?;
        for sequence in owned_by(&self.draft, id) {
            self.check_no_relation(schema, place(&self.draft, sequence)?.1)?;
            self.draft.edit_sequence(sequence, |sequence| sequence.schema = schema)?;
        }
        self.draft.edit_table(id, |table| table.schema = schema)
    }
}
