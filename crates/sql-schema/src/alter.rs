//! `ALTER TABLE`, with any number of commands.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{
    AlterTableCmd, AlterTableStmt, AlterTableType as T, ConstrType, Constraint, DropBehavior,
};
use sql_catalog::{Kind, Table};
use sql_types::{Error, Oid, Result, bail};

use crate::change::Change;
use crate::column::{check_column_name, column, identity_of};
use crate::constraint::ordered;
use crate::dependency::Item;
use crate::lookup::column_of;
use crate::naming::{Rule, rule_named};
use crate::syntax::{definitions, malformed, required, reset_option, set_options};

/// When a command runs, whatever its place in the statement.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pass {
    Drop,
    Retype,
    AddColumn,
    NotNull,
    AddKey,
    AddOther,
    Rest,
}

fn pass(command: &AlterTableCmd) -> Pass {
    match (command.subtype(), definition(command)) {
        (T::AtDropColumn | T::AtDropConstraint | T::AtDropNotNull | T::AtDropIdentity, _) => Pass::Drop,
        (T::AtColumnDefault, None) => Pass::Drop,
        (T::AtAlterColumnType, _) => Pass::Retype,
        (T::AtAddColumn, _) => Pass::AddColumn,
        (T::AtSetNotNull, _) => Pass::NotNull,
        (T::AtAddConstraint, Some(N::Constraint(constraint))) => constraint_pass(constraint),
        (T::AtColumnDefault | T::AtAddIdentity, _) => Pass::AddOther,
        _ => Pass::Rest,
    }
}

fn constraint_pass(constraint: &Constraint) -> Pass {
    match constraint.contype() {
        ConstrType::ConstrNotnull => Pass::NotNull,
        ConstrType::ConstrPrimary | ConstrType::ConstrUnique => Pass::AddKey,
        _ => Pass::AddOther,
    }
}

fn definition(command: &AlterTableCmd) -> Option<&N> {
    command.def.as_ref()?.node.as_ref()
}

impl Change<'_> {
    pub async fn alter_table(&mut self, statement: &AlterTableStmt) -> Result<()> {
        let relation = required(&statement.relation)?;
        let Some((kind, id)) = self.altered(statement.objtype(), relation, statement.missing_ok)? else {
            return Ok(());
        };
        self.check_settled(id, "ALTER TABLE")?;
        let mut commands = Vec::new();
        for node in &statement.cmds {
            let Some(N::AlterTableCmd(command)) = &node.node else { return Err(malformed()) };
            match (command.subtype(), kind) {
                (T::AtChangeOwner, _) => self.set_relation_owner(kind, id, required(&command.newowner)?)?,
                (_, Kind::Table) => commands.push(&**command),
                (T::AtAddColumn | T::AtDropColumn | T::AtAlterColumnType, _)
                | (T::AtAddConstraint | T::AtDropConstraint | T::AtSetNotNull | T::AtDropNotNull, _) => {
                    bail!(
                        WRONG_OBJECT_TYPE,
                        "this ALTER action cannot be performed on relation \"{}\"",
                        relation.relname
                    )
                }
                _ => return Err(Error::unsupported("this change of a view, an index or a sequence")),
            }
        }
        // The constraints of new columns wait for their pass too.
        let mut constraints = Vec::new();
        for now in [
            Pass::Drop,
            Pass::Retype,
            Pass::AddColumn,
            Pass::NotNull,
            Pass::AddKey,
            Pass::AddOther,
            Pass::Rest,
        ] {
            for constraint in constraints.iter().filter(|constraint| constraint_pass(constraint) == now) {
                self.add_constraint(id, constraint).await?;
            }
            for command in commands.iter().filter(|command| pass(command) == now) {
                self.alter(id, command, &mut constraints).await?;
            }
        }
        Ok(())
    }

    async fn alter(
        &mut self,
        id: Oid,
        command: &AlterTableCmd,
        constraints: &mut Vec<Constraint>,
    ) -> Result<()> {
        let table = self.table(id)?;
        let named = || column_of(&table, &command.name);
        let cascade = command.behavior() == DropBehavior::DropCascade;
        match (command.subtype(), definition(command)) {
            (T::AtAddColumn, Some(N::ColumnDef(column))) => {
                if let Err(error) = check_column_name(&table, &column.colname) {
                    return self.skip_or_fail(
                        command.missing_ok && table.column_named(&column.colname).is_some(),
                        error,
                    );
                }
                constraints.extend(ordered(self.add_column(id, column).await?));
                Ok(())
            }
            (T::AtDropColumn, _) => match named() {
                Ok(column) => self.drop_items(vec![Item::Column(id, column.id)], cascade).await,
                Err(error) => self.skip_or_fail(command.missing_ok, error),
            },
            (T::AtAlterColumnType, Some(N::ColumnDef(new))) => self.retype(&table, named()?, new).await,
            (T::AtColumnDefault, _) => self.set_default(id, named()?.id, command.def.as_deref()),
            (T::AtSetNotNull, _) => self.set_not_null(id, named()?.id, "", true).await,
            (T::AtDropNotNull, _) => self.drop_not_null(&table, named()?),
            (T::AtAddIdentity, Some(N::Constraint(identity))) => {
                self.add_identity(&table, named()?, identity).await
            }
            (T::AtSetIdentity, Some(N::List(options))) => {
                self.set_identity(&table, named()?, &options.items).await
            }
            (T::AtDropIdentity, _) => match identity_of(&table, named()?) {
                Ok((_, sequence)) => {
                    self.draft.edit_column(id, named()?.id, |column| column.default = None)?;
                    self.drop_items(vec![Item::Object(sequence)], false).await
                }
                Err(error) => self.skip_or_fail(command.missing_ok, error),
            },
            (T::AtAddConstraint, Some(N::Constraint(constraint))) => {
                self.add_constraint(id, constraint).await
            }
            (T::AtAlterConstraint, Some(N::AtalterConstraint(change))) => {
                self.alter_constraint(&table, change)
            }
            (T::AtValidateConstraint, _) => self.validate(&table, &command.name).await,
            (T::AtDropConstraint, _) => match rule_named(&table, &command.name) {
                Ok(Rule::NotNull(id)) => self.drop_not_null(&table, column(&table, id)?),
                Ok(Rule::Key(index)) => self.drop_items(vec![Item::Index(index)], cascade).await,
                Ok(Rule::Check(id) | Rule::ForeignKey(id)) => {
                    self.drop_items(vec![Item::Constraint(id)], cascade).await
                }
                Err(error) => self.skip_or_fail(command.missing_ok, error),
            },
            (T::AtSetRelOptions, Some(N::List(list))) => {
                let options = set_options(table.options.clone(), &list.items)?;
                self.draft.edit_table(id, |table| table.options = options)
            }
            (T::AtResetRelOptions, Some(N::List(list))) => {
                let names = definitions(&list.items)?;
                self.draft.edit_table(id, |table| {
                    names.iter().for_each(|it| reset_option(&mut table.options, &it.defname))
                })
            }
            (T::AtSetLogged | T::AtSetUnLogged, _) => {
                self.set_unlogged(&table, command.subtype() == T::AtSetUnLogged)
            }
            // No table has oids.
            (T::AtDropOids, _) => Ok(()),
            (other, _) => Err(Error::unsupported(refused(other))),
        }
    }

    fn set_unlogged(&mut self, table: &Table, unlogged: bool) -> Result<()> {
        if self.is_temporary(table.schema) {
            bail!(
                INVALID_TABLE_DEFINITION,
                "cannot change logged status of table \"{}\" because it is temporary",
                table.name
            );
        }
        self.draft.edit_table(table.id, |table| table.unlogged = unlogged)?;
        let table = self.draft.table(table.id)?;
        table
            .foreign_keys
            .iter()
            .try_for_each(|key| self.check_persistence(table, self.draft.table(key.parent)?))?;
        table
            .referenced_by
            .iter()
            .try_for_each(|child| self.check_persistence(self.draft.table(*child)?, table))
    }
}

/// Returns the name of a command that only PostgreSQL has.
fn refused(command: T) -> &'static str {
    match command {
        T::AtSetExpression | T::AtDropExpression => "a generated column",
        T::AtSetStatistics => "SET STATISTICS",
        T::AtSetOptions | T::AtResetOptions | T::AtAlterColumnGenericOptions => "an option of a column",
        T::AtSetStorage => "SET STORAGE",
        T::AtSetCompression => "SET COMPRESSION",
        T::AtClusterOn | T::AtDropCluster => "CLUSTER",
        T::AtSetAccessMethod => "SET ACCESS METHOD",
        T::AtSetTableSpace => "a tablespace",
        T::AtEnableTrig
        | T::AtEnableAlwaysTrig
        | T::AtEnableReplicaTrig
        | T::AtEnableTrigAll
        | T::AtEnableTrigUser => "ENABLE TRIGGER",
        T::AtDisableTrig | T::AtDisableTrigAll | T::AtDisableTrigUser => "DISABLE TRIGGER",
        T::AtEnableRule | T::AtEnableAlwaysRule | T::AtEnableReplicaRule | T::AtDisableRule => "a rule",
        T::AtAddInherit | T::AtDropInherit => "inheritance",
        T::AtAddOf | T::AtDropOf => "a typed table",
        T::AtReplicaIdentity => "REPLICA IDENTITY",
        T::AtEnableRowSecurity
        | T::AtDisableRowSecurity
        | T::AtForceRowSecurity
        | T::AtNoForceRowSecurity => "row-level security",
        T::AtAttachPartition | T::AtDetachPartition | T::AtDetachPartitionFinalize => "partitioning",
        _ => "this command of ALTER TABLE",
    }
}
