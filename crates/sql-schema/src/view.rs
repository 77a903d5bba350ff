//! `CREATE VIEW`.

use std::sync::Arc;

use pg_query::protobuf::{Node, RangeVar, Token, ViewCheckOption, ViewStmt};
use sql_catalog::{Kind, Object, Privileges, View, ViewColumn};
use sql_types::{Error, Result, bail};

use crate::change::Change;
use crate::column::{check_column_type, check_result_type};
use crate::lookup::{place, wrong_kind};
use crate::syntax::{malformed, refuse, required, strings};

impl Change<'_> {
    pub async fn create_view(&mut self, statement: &ViewStmt) -> Result<()> {
        refuse(&[
            (statement.with_check_option() != ViewCheckOption::NoCheckOption, "WITH CHECK OPTION"),
            (!statement.options.is_empty(), "an option of a view"),
        ])?;
        let mut relation: RangeVar = required(&statement.view)?.clone();
        if relation.relpersistence == "u" {
            bail!(SYNTAX_ERROR, "views cannot be unlogged because they do not have storage");
        }
        let mut view = self.define_view(required(&statement.query)?, &statement.aliases)?;
        let is_temporary = |id| place(&self.draft, id).is_ok_and(|(schema, _)| self.is_temporary(schema));
        if relation.relpersistence != "t" && view.sources.iter().any(|source| is_temporary(source.id)) {
            "t".clone_into(&mut relation.relpersistence);
            self.notice(format!("view \"{}\" will be a temporary view", relation.relname), None);
        }
        let (schema, name) = (self.schema_for(&relation).await?, relation.relname);
        let (id, comment, access) = match self.draft.relation_in(schema, &name).filter(|_| statement.replace)
        {
            Some((Kind::View, id)) => {
                self.require_owner(id)?;
                let old = self.draft.view(id)?;
                self.inherit_columns(&old.columns, &mut view.columns)?;
                (id, old.comment.clone(), old.access.clone())
            }
            Some(_) => return Err(wrong_kind(&name, Kind::View)),
            None => {
                self.is_free(schema, &name, false)?;
                (self.new_ids(1).await?, None, self.new_access())
            }
        };
        self.draft.put(Object::View(Arc::new(View { id, schema, name, comment, access, ..view })));
        Ok(())
    }

    /// Returns the view of the statement, which still lacks its id, its schema and its name.
    pub fn define_view(&self, query: &Node, aliases: &[Node]) -> Result<View> {
        let sql_bind::ViewQuery { mut columns, sources, types, keys, literals } =
            sql_bind::view(query, &self.scope())?;
        name_columns(&mut columns, &strings(aliases)?)?;
        sources
            .iter()
            .try_for_each(|source| self.require(place(&self.draft, source.id)?.0, Privileges::USAGE))?;
        let (query, access) = (query_text(self.request.text)?.to_owned(), self.new_access());
        let (id, schema, name, table, comment) = Default::default();
        Ok(View { id, schema, name, columns, query, sources, types, literals, keys, table, comment, access })
    }

    /// Checks that a view that is replaced keeps its columns, and copies their comments.
    fn inherit_columns(&self, old: &[ViewColumn], new: &mut [ViewColumn]) -> Result<()> {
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
                let [from, to] = [old.ty, new.ty].map(|ty| ty.describe(&self.scope().names));
                bail!(
                    INVALID_TABLE_DEFINITION,
                    "cannot change data type of view column \"{name}\" from {from} to {to}"
                );
            }
            new.comment.clone_from(&old.comment);
        }
        Ok(())
    }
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
