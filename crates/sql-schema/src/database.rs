//! `CREATE DATABASE`, `ALTER DATABASE` and `DROP DATABASE`. The session changes the settings of a database itself.

use std::sync::Arc;
use std::time::Duration;

use pg_query::protobuf::{
    AlterDatabaseStmt, CreatedbStmt, DefElem, DropdbStmt, Node, RoleSpec, RoleSpecType,
};
use sql_catalog::{
    DEFAULT_DATABASE, Database, INFORMATION_SCHEMA, Object, PG_CATALOG, PUBLIC, built_in, keys,
};
use sql_functions::Signal;
use sql_types::{Error, Result, bail, error};

use crate::change::SchemaChange;
use crate::syntax::{argument, definitions, refuse};
use crate::{owner, role, template};

/// How often the sessions of a database are counted, and the pause in between. Clients that have just left get as long to
/// end as in PostgreSQL.
const COUNTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(250);

pub(crate) async fn create(change: &mut SchemaChange<'_>, statement: &CreatedbStmt) -> Result<()> {
    change.forbid_block("CREATE DATABASE")?;
    let (mut database, mut source) =
        (Database::new(0, &statement.dbname, change.session().role()), "template1".to_owned());
    for (option, value) in options(&statement.options)? {
        match &*option.defname {
            "owner" => {
                let role = RoleSpec {
                    roletype: RoleSpecType::RolespecCstring.into(),
                    rolename: value,
                    location: -1,
                };
                database.access.owner = owner::new_owner(change, &role)?;
            }
            "template" => source = value,
            "encoding" | "locale" | "lc_collate" | "lc_ctype" | "locale_provider" | "strategy" => {
                check_fixed(option, &value)?
            }
            _ => set_option(&mut database, option, &value)?,
        }
    }
    require_creator(change, "create")?;
    let source = change
        .draft()
        .database_named(&source)
        .map_err(|_| error!(INVALID_CATALOG_NAME, "template database \"{source}\" does not exist"))?;
    if !source.is_template && !change.draft().owns(change.session().role(), source.id) {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to copy database \"{}\"", source.name);
    }
    let source = source.id;
    check_free(change, &database.name)?;
    database.id = change.new_ids(1).await?;
    change.enter_database(database.id);
    change.draft_mut().put(Object::Database(Arc::new(database)));
    template::copy(change, source).await
}

pub(crate) fn alter(change: &mut SchemaChange<'_>, statement: &AlterDatabaseStmt) -> Result<()> {
    let mut database = Database::clone(&*owned(change, &statement.dbname)?);
    options(&statement.options)?
        .iter()
        .try_for_each(|(option, value)| set_option(&mut database, option, value))?;
    if !database.allows_connections && is_current(change, &database) {
        bail!(INVALID_PARAMETER_VALUE, "cannot disallow connections for current database");
    }
    change.draft_mut().put(Object::Database(Arc::new(database)));
    Ok(())
}

pub(crate) async fn rename(change: &mut SchemaChange<'_>, old: &str, new: &str) -> Result<()> {
    let database = owned(change, old)?;
    require_creator(change, "rename")?;
    check_free(change, new)?;
    if is_current(change, &database) {
        return Err(error!(FEATURE_NOT_SUPPORTED, "current database cannot be renamed")
            .with_hint("Connect to another database, such as template1."));
    }
    await_no_sessions(change, &database, false).await?;
    change.draft_mut().edit_database(database.id, |database| new.clone_into(&mut database.name))
}

pub(crate) fn set_owner(change: &mut SchemaChange<'_>, name: &str, role: &RoleSpec) -> Result<()> {
    let (owner, database) = (role::find_role(change, role)?, change.draft().database_named(name)?);
    if owner == database.access.owner {
        return Ok(());
    }
    let id = owned(change, name)?.id;
    owner::new_owner(change, role)?;
    require_creator(change, "change owner of")?;
    owner::hand_over(change, id, owner)
}

pub(crate) fn comment(change: &mut SchemaChange<'_>, name: &str, text: Option<String>) -> Result<()> {
    // A dump may be restored under another name, so PostgreSQL only warns.
    if let Err(error) = change.draft().database_named(name) {
        change.warn(error.state, error.message.clone());
        return Ok(());
    }
    let id = owned(change, name)?.id;
    change.draft_mut().edit_database(id, |database| database.comment = text)
}

pub(crate) async fn drop(change: &mut SchemaChange<'_>, statement: &DropdbStmt) -> Result<()> {
    change.forbid_block("DROP DATABASE")?;
    if let Err(error) = change.draft().database_named(&statement.dbname) {
        return change.skip_or_fail(statement.missing_ok, error);
    }
    let database = owned(change, &statement.dbname)?;
    if database.is_template {
        bail!(WRONG_OBJECT_TYPE, "cannot drop a template database");
    }
    if is_current(change, &database) {
        bail!(OBJECT_IN_USE, "cannot drop the currently open database");
    }
    // The grammar has no other option than `FORCE`.
    await_no_sessions(change, &database, !statement.options.is_empty()).await?;
    change.enter_database(database.id);
    if database.id == DEFAULT_DATABASE {
        absorb_old_grants(change)?;
    }
    let draft = change.draft_mut();
    for object in Vec::from_iter(draft.stored_objects().cloned()) {
        match &object {
            Object::Table(table) => draft.discard(keys::table_prefix(table.id)),
            Object::Sequence(sequence) => draft.discard_sequence(sequence.storage),
            _ if built_in(object.id()).is_some() => continue,
            _ => {}
        }
        draft.remove(object.id());
    }
    draft.remove(database.id);
    change.flush()?;
    let mut schemas = [PG_CATALOG, PUBLIC, INFORMATION_SCHEMA].into_iter().filter_map(built_in);
    schemas.try_for_each(|schema| change.transaction().restore_built_in(schema))
}

/// Moves the privileges on the default database that version 0.2.0 has stored in the roles into its descriptor.
pub(crate) fn absorb_old_grants(change: &mut SchemaChange<'_>) -> Result<()> {
    let draft = change.draft_mut();
    let access = draft.database_access(draft.database(DEFAULT_DATABASE)?);
    for role in Vec::from_iter(draft.roles().filter(|role| role.creates_schemas).map(|role| role.id)) {
        draft.edit_role(role, |role| role.creates_schemas = false)?;
    }
    draft.edit_database(DEFAULT_DATABASE, |database| database.access = access)
}

/// Fails with `55006` if any gateway keeps a session in a database. One that logs in afterwards ends with the database.
async fn await_no_sessions(
    change: &mut SchemaChange<'_>,
    database: &Database,
    ends_them: bool,
) -> Result<()> {
    // No rollback brings a session back, so the privileges must be the present ones.
    change.transaction().confirm().await?;
    let (session, mut others) = (change.session(), Vec::new());
    for _ in 0..COUNTS {
        others = session.sessions_in(database.id).await?;
        if others.is_empty() {
            return Ok(());
        }
        for process_id in others.iter().filter(|_| ends_them) {
            session.signal(*process_id, Signal::Terminate).await?;
        }
        session.sleep(PAUSE).await;
    }
    let detail = match others.len() {
        1 => "There is 1 other session using the database.".to_owned(),
        count => format!("There are {count} other sessions using the database."),
    };
    Err(error!(OBJECT_IN_USE, "database \"{}\" is being accessed by other users", database.name)
        .with_detail(detail))
}

/// Looks up a database that the role owns.
fn owned(change: &SchemaChange<'_>, name: &str) -> Result<Arc<Database>> {
    let database = change.draft().database_named(name)?;
    owner::require_owner(change, database.id).map(|()| database.clone())
}

fn is_current(change: &SchemaChange<'_>, database: &Database) -> bool {
    change.draft().current_database().is_some_and(|current| current.id == database.id)
}

fn require_creator(change: &SchemaChange<'_>, action: &str) -> Result<()> {
    if change.draft().creates_databases(change.session().role()) {
        return Ok(());
    }
    Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied to {action} database")
        .with_detail("Only roles with the CREATEDB attribute may do that."))
}

fn check_free(change: &SchemaChange<'_>, name: &str) -> Result<()> {
    if change.draft().database_named(name).is_ok() {
        bail!(DUPLICATE_DATABASE, "database \"{name}\" already exists");
    }
    Ok(())
}

/// Returns the options with their values, without those that say `DEFAULT`.
fn options(nodes: &[Node]) -> Result<Vec<(&DefElem, String)>> {
    let (all, mut given) = (definitions(nodes)?, Vec::new());
    for (position, option) in all.iter().enumerate() {
        if all[..position].iter().any(|earlier| earlier.defname == option.defname) {
            return Err(error!(SYNTAX_ERROR, "conflicting or redundant options").at(option.location));
        }
        given.extend(argument(option)?.map(|value| (*option, value)));
    }
    Ok(given)
}

/// Applies an option that both `CREATE` and `ALTER` take.
fn set_option(database: &mut Database, option: &DefElem, value: &str) -> Result<()> {
    let name = &*option.defname;
    let is_on = || match &*value.to_ascii_lowercase() {
        "true" | "on" | "1" => Ok(true),
        "false" | "off" | "0" => Ok(false),
        _ => Err(error!(SYNTAX_ERROR, "{name} requires a Boolean value")),
    };
    match name {
        "is_template" => database.is_template = is_on()?,
        "allow_connections" => database.allows_connections = is_on()?,
        "connection_limit" => refuse(&[(value != "-1", "a database with a CONNECTION LIMIT")])?,
        "tablespace" => refuse(&[(value != "pg_default", "a tablespace")])?,
        "oid" | "builtin_locale" | "icu_locale" | "icu_rules" | "collation_version" | "location" => {
            return Err(Error::unsupported(format!("a database with {}", name.to_ascii_uppercase())));
        }
        _ => return Err(error!(SYNTAX_ERROR, "option \"{name}\" not recognized").at(option.location)),
    }
    Ok(())
}

/// Accepts an option if it asks for what all databases have. Both strategies give the same copy.
fn check_fixed(option: &DefElem, value: &str) -> Result<()> {
    let accepted: &[&str] = match &*option.defname {
        "encoding" => &["UTF8", "UTF-8", "unicode", "6"],
        "locale_provider" => &["libc"],
        "strategy" => &["wal_log", "file_copy"],
        _ => &["C", "POSIX"],
    };
    if accepted.iter().any(|known| known.eq_ignore_ascii_case(value)) {
        return Ok(());
    }
    let name = option.defname.to_ascii_uppercase();
    Err(Error::unsupported(format!("a database with {name} \"{value}\""))
        .with_hint(format!("Leave {name} out, or use \"{}\".", accepted[0])))
}
