//! `CREATE VIEW`.

use std::sync::Arc;

use pg_query::protobuf::{Node, RangeVar, Token, ViewCheckOption, ViewStmt};
use sql_catalog::{Kind, Object, Privileges, View, ViewColumn};
use sql_types::{Error, Result, bail};

use crate::change::SchemaChange;
use crate::column::{check_column_type, check_result_type};
use crate::lookup::{place, wrong_kind};
use crate::syntax::{malformed, refuse, required, strings};
use crate::{lookup, owner};

pub(crate) async fn create_view(change: &mut SchemaChange<'_>, statement: &ViewStmt) -> Result<()> {
    refuse(&[
        (statement.with_check_option() != ViewCheckOption::NoCheckOption, "WITH CHECK OPTION"),
        (!statement.options.is_empty(), "an option of a view"),
    ])?;
    let mut relation: RangeVar = required(&statement.view)?.clone();
    if relation.relpersistence == "u" {
        bail!(SYNTAX_ERROR, "views cannot be unlogged because they do not have storage");
    }
    let mut view = define_view(change, required(&statement.query)?, &statement.aliases)?;
    let is_temporary =
        |id| place(change.draft(), id).is_ok_and(|(schema, _)| lookup::is_temporary(change, schema));
    if relation.relpersistence != "t" && view.sources.iter().any(|source| is_temporary(source.id)) {
        "t".clone_into(&mut relation.relpersistence);
        change.notice(format!("view \"{}\" will be a temporary view", relation.relname), None);
    }
    let (schema, name) = (lookup::schema_for(change, &relation).await?, relation.relname);
    let (id, comment, access) = match change.draft().relation_in(schema, &name).filter(|_| statement.replace)
    {
        Some((Kind::View, id)) => {
            owner::require_owner(change, id)?;
            let old = change.draft().view(id)?;
            inherit_columns(change, &old.columns, &mut view.columns)?;
            (id, old.comment.clone(), old.access.clone())
        }
        Some(_) => return Err(wrong_kind(&name, Kind::View)),
        None => {
            lookup::is_free(change, schema, &name, false)?;
            (change.new_ids(1).await?, None, owner::new_access(change))
        }
    };
    change.draft_mut().put(Object::View(Arc::new(View { id, schema, name, comment, access, ..view })));
    Ok(())
}

/// Returns the view of the statement, which still lacks its id, its schema and its name.
pub(crate) fn define_view(change: &SchemaChange<'_>, query: &Node, aliases: &[Node]) -> Result<View> {
    let sql_bind::ViewQuery { mut columns, sources, types, keys, literals } =
        sql_bind::view(query, &change.scope())?;
    name_columns(&mut columns, &strings(aliases)?)?;
    sources.iter().try_for_each(|source| {
        owner::require(change, place(change.draft(), source.id)?.0, Privileges::USAGE)
    })?;
    let (query, access) = (query_text(change.request().text)?.to_owned(), owner::new_access(change));
    let (id, schema, name, table, comment) = Default::default();
    Ok(View { id, schema, name, columns, query, sources, types, literals, keys, table, comment, access })
}

/// Checks that a view that is replaced keeps its columns, and copies their comments.
fn inherit_columns(change: &SchemaChange<'_>, old: &[ViewColumn], new: &mut [ViewColumn]) -> Result<()> {
    if new.len() < old.len() {
        bail!(INVALID_TABLE_DEFINITION, "cannot drop columns from view");
    }
    for (old, new) in old.iter().zip(new) {
        let name = &old.name;
        if *name != new.name {
            bail!(
                INVALID_TABLE_DEFINITION,
                "cannot change name of view column \"{name}\" to \"{}\"",
                new.name
            );
        }
        if old.ty != new.ty {
            let [from, to] = [old.ty, new.ty].map(|ty| ty.describe(&change.scope().names));
            bail!(
                INVALID_TABLE_DEFINITION,
                "cannot change data type of view column \"{name}\" from {from} to {to}"
            );
        }
        new.comment.clone_from(&old.comment);
    }
    Ok(())
}

fn name_columns(columns: &mut [ViewColumn], names: &[&str]) -> Result<()> {
    if names.len() > columns.len() {
        bail!(SYNTAX_ERROR, "CREATE VIEW specifies more column names than columns");
    }
    columns.iter_mut().zip(names).for_each(|(column, name)| column.name = (*name).to_owned());
    let mut seen = std::collections::BTreeSet::new();
    for column in &*columns {
        check_result_type(column.ty)?;
        check_column_type(&column.name, column.ty)?;
        if !seen.insert(&column.name) {
            bail!(DUPLICATE_COLUMN, "column \"{}\" specified more than once", column.name);
        }
    }
    Ok(())
}

/// Returns the text of the query in `CREATE VIEW`, without comments around it, and without `WITH DATA`.
fn query_text(statement: &str) -> Result<&str> {
    let mut tokens = sql_bind::tokens(statement).map_err(Error::internal)?;
    tokens.retain(|it| !matches!(it.token(), Token::SqlComment | Token::CComment | Token::Ascii59));
    let mut backwards = tokens.iter().rev().map(|it| it.token());
    let clause = match [(); 3].map(|()| backwards.next()) {
        [Some(Token::DataP), Some(Token::With), _] => 2,
        [Some(Token::DataP), Some(Token::No), Some(Token::With)] => 3,
        _ => 0,
    };
    tokens.truncate(tokens.len() - clause);
    // After a dot, `as` is the name of the view.
    let first =
        tokens.windows(3).find(|three| three[0].token() != Token::Ascii46 && three[1].token() == Token::As);
    let (Some([.., first]), Some(last)) = (first, tokens.last()) else { return Err(malformed()) };
    let offset = |offset: i32| usize::try_from(offset).map_err(Error::internal);
    statement.get(offset(first.start)?..offset(last.end)?).ok_or_else(malformed)
}
