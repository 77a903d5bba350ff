//! `ALTER TABLE`, with any number of commands.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{
    AlterTableCmd, AlterTableStmt, AlterTableType as T, ConstrType, Constraint, DropBehavior,
};
use sql_catalog::{Kind, Table};
use sql_types::{Error, Oid, Result, bail};

use crate::change::SchemaChange;
use crate::column::{check_column_name, column, identity_of};
use crate::constraint::ordered;
use crate::dependency::Item;
use crate::lookup::column_of;
use crate::naming::{Rule, rule_named};
use crate::syntax::{definitions, malformed, required, reset_option, set_options};
use crate::{column, constraint, drop, foreign_key, lookup, owner, retype};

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

pub(crate) async fn alter_table(change: &mut SchemaChange<'_>, statement: &AlterTableStmt) -> Result<()> {
    let relation = required(&statement.relation)?;
    let Some((kind, id)) = lookup::altered(change, statement.objtype(), relation, statement.missing_ok)?
    else {
        return Ok(());
    };
    change.check_settled(id, "ALTER TABLE")?;
    let mut commands = Vec::new();
    for node in &statement.cmds {
        let Some(N::AlterTableCmd(command)) = &node.node else { return Err(malformed()) };
        match (command.subtype(), kind) {
            (T::AtChangeOwner, _) => {
                owner::set_relation_owner(change, kind, id, required(&command.newowner)?)?
            }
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
    for now in
        [Pass::Drop, Pass::Retype, Pass::AddColumn, Pass::NotNull, Pass::AddKey, Pass::AddOther, Pass::Rest]
    {
        for constraint in constraints.iter().filter(|constraint| constraint_pass(constraint) == now) {
            constraint::add_constraint(change, id, constraint).await?;
        }
        for command in commands.iter().filter(|command| pass(command) == now) {
            alter(change, id, command, &mut constraints).await?;
        }
    }
    Ok(())
}

async fn alter(
    change: &mut SchemaChange<'_>,
    id: Oid,
    command: &AlterTableCmd,
    constraints: &mut Vec<Constraint>,
) -> Result<()> {
    let table = change.table(id)?;
    let named = || column_of(&table, &command.name);
    let cascade = command.behavior() == DropBehavior::DropCascade;
    match (command.subtype(), definition(command)) {
        (T::AtAddColumn, Some(N::ColumnDef(column))) => {
            if let Err(error) = check_column_name(&table, &column.colname) {
                return change.skip_or_fail(
                    command.missing_ok && table.column_named(&column.colname).is_some(),
                    error,
                );
            }
            constraints.extend(ordered(column::add_column(change, id, column).await?));
            Ok(())
        }
        (T::AtDropColumn, _) => match named() {
            Ok(column) => drop::drop_items(change, vec![Item::Column(id, column.id)], cascade).await,
            Err(error) => change.skip_or_fail(command.missing_ok, error),
        },
        (T::AtAlterColumnType, Some(N::ColumnDef(new))) => {
            retype::retype(change, &table, named()?, new).await
        }
        (T::AtColumnDefault, _) => column::set_default(change, id, named()?.id, command.def.as_deref()),
        (T::AtSetNotNull, _) => constraint::set_not_null(change, id, named()?.id, "", true).await,
        (T::AtDropNotNull, _) => constraint::drop_not_null(change, &table, named()?),
        (T::AtAddIdentity, Some(N::Constraint(identity))) => {
            column::add_identity(change, &table, named()?, identity).await
        }
        (T::AtSetIdentity, Some(N::List(options))) => {
            column::set_identity(change, &table, named()?, &options.items).await
        }
        (T::AtDropIdentity, _) => match identity_of(&table, named()?) {
            Ok((_, sequence)) => {
                change.draft_mut().edit_column(id, named()?.id, |column| column.default = None)?;
                drop::drop_items(change, vec![Item::Object(sequence)], false).await
            }
            Err(error) => change.skip_or_fail(command.missing_ok, error),
        },
        (T::AtAddConstraint, Some(N::Constraint(constraint))) => {
            constraint::add_constraint(change, id, constraint).await
        }
        (T::AtAlterConstraint, Some(N::AtalterConstraint(alteration))) => {
            foreign_key::alter_constraint(change, &table, alteration)
        }
        (T::AtValidateConstraint, _) => constraint::validate(change, &table, &command.name).await,
        (T::AtDropConstraint, _) => match rule_named(&table, &command.name) {
            Ok(Rule::NotNull(id)) => constraint::drop_not_null(change, &table, column(&table, id)?),
            Ok(Rule::Key(index)) => drop::drop_items(change, vec![Item::Index(index)], cascade).await,
            Ok(Rule::Check(id) | Rule::ForeignKey(id)) => {
                drop::drop_items(change, vec![Item::Constraint(id)], cascade).await
            }
            Err(error) => change.skip_or_fail(command.missing_ok, error),
        },
        (T::AtSetRelOptions, Some(N::List(list))) => {
            let options = set_options(table.options.clone(), &list.items)?;
            change.draft_mut().edit_table(id, |table| table.options = options)
        }
        (T::AtResetRelOptions, Some(N::List(list))) => {
            let names = definitions(&list.items)?;
            change.draft_mut().edit_table(id, |table| {
                names.iter().for_each(|it| reset_option(&mut table.options, &it.defname))
            })
        }
        (T::AtSetLogged | T::AtSetUnLogged, _) => {
            set_unlogged(change, &table, command.subtype() == T::AtSetUnLogged)
        }
        // No table has oids.
        (T::AtDropOids, _) => Ok(()),
        (other, _) => Err(Error::unsupported(refused(other))),
    }
}

fn set_unlogged(change: &mut SchemaChange<'_>, table: &Table, unlogged: bool) -> Result<()> {
    if lookup::is_temporary(change, table.schema) {
        bail!(
            INVALID_TABLE_DEFINITION,
            "cannot change logged status of table \"{}\" because it is temporary",
            table.name
        );
    }
    change.draft_mut().edit_table(table.id, |table| table.unlogged = unlogged)?;
    let table = change.draft().table(table.id)?;
    table.foreign_keys.iter().try_for_each(|key| {
        foreign_key::check_persistence(change, table, change.draft().table(key.parent)?)
    })?;
    table
        .referenced_by
        .iter()
        .try_for_each(|child| foreign_key::check_persistence(change, change.draft().table(*child)?, table))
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
