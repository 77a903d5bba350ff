//! Tells schema changes from other statements, and runs or refuses them.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{Node, ObjectType};
use sql_exec::Runtime;
use sql_types::{Error, Notice, Result};

use crate::build::Online;
use crate::change::SchemaChange;
use crate::create::into_clause;
use crate::syntax::keyword;
use crate::{
    Request, alter, comment, create, database, drop, enums, grant, index, lookup, materialized, owner,
    rename, role, sequence, truncate, view,
};

/// Returns whether a statement is for [`run`]. That includes `SELECT INTO`, and the changes that it refuses.
#[must_use]
pub fn is_schema_change(node: &Node) -> bool {
    match &node.node {
        Some(N::SelectStmt(select)) => into_clause(select).is_some(),
        Some(
            N::CreateStmt(_)
            | N::CreateTableAsStmt(_)
            | N::AlterTableStmt(_)
            | N::IndexStmt(_)
            | N::ViewStmt(_)
            | N::RefreshMatViewStmt(_)
            | N::CreateSeqStmt(_)
            | N::AlterSeqStmt(_)
            | N::CreateEnumStmt(_)
            | N::AlterEnumStmt(_)
            | N::CreateSchemaStmt(_)
            | N::CommentStmt(_)
            | N::DropStmt(_)
            | N::TruncateStmt(_)
            | N::RenameStmt(_)
            | N::AlterOwnerStmt(_)
            | N::CreateRoleStmt(_)
            | N::AlterRoleStmt(_)
            | N::DropRoleStmt(_)
            | N::CreatedbStmt(_)
            | N::AlterDatabaseStmt(_)
            | N::DropdbStmt(_)
            | N::GrantStmt(_)
            | N::GrantRoleStmt(_)
            | N::AlterObjectSchemaStmt(_),
        ) => true,
        Some(other) => refused(other).is_some(),
        None => false,
    }
}

/// What has come of a schema change.
pub enum Outcome {
    /// It has this command tag.
    Done(String),
    /// It has this command tag, and has moved the transaction to another database. So that has to commit at once.
    Commits(String),
    /// It has done nothing, and has to run as a [`Job`](crate::Job).
    NeedsJob {
        /// Whether its table is temporary.
        is_temporary: bool,
    },
}

/// Runs a schema change.
pub async fn run(
    request: Request<'_>,
    runtime: &mut Runtime<'_>,
    notices: &mut Vec<Notice>,
) -> Result<Outcome> {
    let change = &mut SchemaChange::new(request, runtime, notices);
    if request.may_build() {
        change.set_online(Online::IfLarge);
    }
    let result = execute(change).await;
    match change.take_online() {
        Online::Wanted(table, _) => Ok(Outcome::NeedsJob {
            is_temporary: lookup::is_temporary(change, change.draft().table(table)?.schema),
        }),
        _ if matches!(request.node.node, Some(N::CreatedbStmt(_) | N::DropdbStmt(_))) => {
            result.map(Outcome::Commits)
        }
        _ => result.map(Outcome::Done),
    }
}

/// Runs the statement of a change, and returns its command tag.
pub(crate) async fn execute(change: &mut SchemaChange<'_>) -> Result<String> {
    let tag = dispatch(change, change.request().node).await?;
    change.flush().map(|()| tag)
}

async fn dispatch(change: &mut SchemaChange<'_>, node: &Node) -> Result<String> {
    let tag = |verb: &str, object| format!("{verb} {}", keyword(object));
    let (done, tag) = match &node.node {
        Some(N::SelectStmt(select)) => return create::select_into(change, select).await,
        Some(N::CreateTableAsStmt(it)) if it.objtype() == ObjectType::ObjectMatview => {
            (materialized::create_materialized_view(change, it).await, tag("CREATE", it.objtype()))
        }
        Some(N::RefreshMatViewStmt(it)) => {
            (materialized::refresh(change, it), tag("REFRESH", ObjectType::ObjectMatview))
        }
        Some(N::CreateTableAsStmt(it)) => return create::create_table_as(change, it).await,
        Some(N::CreateStmt(it)) => (create::create_table(change, it).await, "CREATE TABLE".into()),
        Some(N::AlterTableStmt(it)) => (alter::alter_table(change, it).await, tag("ALTER", it.objtype())),
        Some(N::IndexStmt(it)) => (index::create_index(change, it).await, "CREATE INDEX".into()),
        Some(N::ViewStmt(it)) => (view::create_view(change, it).await, "CREATE VIEW".into()),
        Some(N::CreateSeqStmt(it)) => (sequence::create_sequence(change, it).await, "CREATE SEQUENCE".into()),
        Some(N::AlterSeqStmt(it)) => (sequence::alter_sequence(change, it).await, "ALTER SEQUENCE".into()),
        Some(N::CreateEnumStmt(it)) => (enums::create_enum(change, it).await, "CREATE TYPE".into()),
        Some(N::AlterEnumStmt(it)) => (enums::alter_enum(change, it), "ALTER TYPE".into()),
        Some(N::CreateSchemaStmt(it)) => (lookup::create_schema(change, it).await, "CREATE SCHEMA".into()),
        Some(N::CommentStmt(it)) => (comment::comment(change, it), "COMMENT".into()),
        Some(N::DropStmt(it)) => (drop::drop_objects(change, it).await, tag("DROP", it.remove_type())),
        Some(N::TruncateStmt(it)) => (truncate::truncate(change, it).await, "TRUNCATE TABLE".into()),
        Some(N::AlterObjectSchemaStmt(it)) => {
            (rename::set_schema(change, it), tag("ALTER", it.object_type()))
        }
        Some(N::AlterOwnerStmt(it)) => (owner::set_owner(change, it), tag("ALTER", it.object_type())),
        Some(N::CreateRoleStmt(it)) => (role::create_role(change, it).await, "CREATE ROLE".into()),
        Some(N::AlterRoleStmt(it)) => (role::alter_role(change, it), "ALTER ROLE".into()),
        Some(N::DropRoleStmt(it)) => (role::drop_roles(change, it), "DROP ROLE".into()),
        Some(N::CreatedbStmt(it)) => (database::create(change, it).await, "CREATE DATABASE".into()),
        Some(N::AlterDatabaseStmt(it)) => (database::alter(change, it), "ALTER DATABASE".into()),
        Some(N::DropdbStmt(it)) => (database::drop(change, it).await, "DROP DATABASE".into()),
        Some(N::RenameStmt(it)) if it.rename_type() == ObjectType::ObjectDatabase => {
            (database::rename(change, &it.subname, &it.newname).await, "ALTER DATABASE".into())
        }
        Some(N::GrantStmt(it)) => {
            (grant::grant(change, it), if it.is_grant { "GRANT" } else { "REVOKE" }.into())
        }
        Some(N::GrantRoleStmt(it)) => {
            (role::grant_roles(change, it), if it.is_grant { "GRANT ROLE" } else { "REVOKE ROLE" }.into())
        }
        Some(N::RenameStmt(it)) => {
            let object = match it.rename_type() {
                ObjectType::ObjectColumn => it.relation_type(),
                ObjectType::ObjectTabconstraint => ObjectType::ObjectTable,
                other => other,
            };
            (rename::rename(change, it), tag("ALTER", object))
        }
        other => {
            return Err(Error::unsupported(other.as_ref().and_then(refused).unwrap_or("this statement")));
        }
    };
    done.map(|()| tag)
}

/// Returns the name of a schema change that only PostgreSQL can make.
fn refused(node: &N) -> Option<&'static str> {
    Some(match node {
        N::CreateTrigStmt(_) => "CREATE TRIGGER",
        N::CreateEventTrigStmt(_) | N::AlterEventTrigStmt(_) => "an event trigger",
        N::CreateFunctionStmt(it) if it.is_procedure => "CREATE PROCEDURE",
        N::CreateFunctionStmt(_) => "CREATE FUNCTION",
        N::AlterFunctionStmt(_) => "ALTER FUNCTION",
        N::CreatePlangStmt(_) => "CREATE LANGUAGE",
        N::AlterRoleSetStmt(_) => "ALTER ROLE ... SET",
        N::AlterDefaultPrivilegesStmt(_) => "ALTER DEFAULT PRIVILEGES",
        N::ReassignOwnedStmt(_) => "REASSIGN OWNED",
        N::DropOwnedStmt(_) => "DROP OWNED",
        N::CreatePolicyStmt(_) | N::AlterPolicyStmt(_) => "row-level security",
        N::SecLabelStmt(_) => "SECURITY LABEL",
        N::CreateDomainStmt(_) | N::AlterDomainStmt(_) => "a domain",
        N::CompositeTypeStmt(_) => "a composite type",
        N::CreateRangeStmt(_) => "a range type",
        N::AlterTypeStmt(_) => "ALTER TYPE ... SET",
        N::DefineStmt(it) => match it.kind() {
            ObjectType::ObjectAggregate => "CREATE AGGREGATE",
            ObjectType::ObjectOperator => "CREATE OPERATOR",
            ObjectType::ObjectCollation => "CREATE COLLATION",
            ObjectType::ObjectType => "a base type",
            _ => "text search",
        },
        N::AlterTsdictionaryStmt(_) | N::AlterTsconfigurationStmt(_) => "text search",
        N::AlterCollationStmt(_) => "ALTER COLLATION",
        N::AlterOperatorStmt(_) => "ALTER OPERATOR",
        N::CreateOpClassStmt(_) => "CREATE OPERATOR CLASS",
        N::CreateOpFamilyStmt(_) | N::AlterOpFamilyStmt(_) => "an operator family",
        N::CreateCastStmt(_) => "CREATE CAST",
        N::CreateConversionStmt(_) => "CREATE CONVERSION",
        N::CreateTransformStmt(_) => "CREATE TRANSFORM",
        N::CreateAmStmt(_) => "CREATE ACCESS METHOD",
        N::RuleStmt(_) => "CREATE RULE",
        N::CreateStatsStmt(_) | N::AlterStatsStmt(_) => "a statistics object",
        N::AlterDatabaseRefreshCollStmt(_) => "REFRESH COLLATION VERSION",
        N::AlterSystemStmt(_) => "ALTER SYSTEM",
        N::CreateExtensionStmt(_) => "CREATE EXTENSION",
        N::AlterExtensionStmt(_) | N::AlterExtensionContentsStmt(_) | N::AlterObjectDependsStmt(_) => {
            "an extension"
        }
        N::CreateTableSpaceStmt(_)
        | N::DropTableSpaceStmt(_)
        | N::AlterTableSpaceOptionsStmt(_)
        | N::AlterTableMoveAllStmt(_) => "a tablespace",
        N::CreateFdwStmt(_)
        | N::AlterFdwStmt(_)
        | N::CreateForeignServerStmt(_)
        | N::AlterForeignServerStmt(_)
        | N::CreateForeignTableStmt(_)
        | N::CreateUserMappingStmt(_)
        | N::AlterUserMappingStmt(_)
        | N::DropUserMappingStmt(_)
        | N::ImportForeignSchemaStmt(_) => "foreign data",
        N::CreatePublicationStmt(_)
        | N::AlterPublicationStmt(_)
        | N::CreateSubscriptionStmt(_)
        | N::AlterSubscriptionStmt(_)
        | N::DropSubscriptionStmt(_) => "logical replication",
        _ => return None,
    })
}
