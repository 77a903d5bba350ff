//! `COMMENT ON`.

use pg_query::protobuf::{CommentStmt, ObjectType};
use sql_catalog::Kind;
use sql_types::{Error, Result, bail};

use crate::change::SchemaChange;
use crate::database;
use crate::lookup::{self, check_not_built_in, column_of, kind_of, no_column};
use crate::naming::{Rule, rule_named};
use crate::syntax::{dotted, keyword, malformed, optional, range_var, required};

pub(crate) fn comment(change: &mut SchemaChange<'_>, statement: &CommentStmt) -> Result<()> {
    let text = optional(&statement.comment).map(str::to_owned);
    let name = || dotted(required(&statement.object)?);
    match statement.objtype() {
        ObjectType::ObjectColumn => comment_on_column(change, &name()?, text),
        ObjectType::ObjectTabconstraint => comment_on_constraint(change, &name()?, text),
        ObjectType::ObjectDatabase => database::comment(change, &name()?.concat(), text),
        ObjectType::ObjectType => {
            let id = lookup::enum_named(change, &name()?)?;
            change.draft_mut().edit_enum(id, |ty| ty.comment = text)
        }
        ObjectType::ObjectSchema => {
            let id = lookup::owned_schema(change, &name()?.concat())?;
            check_not_built_in(id)?;
            change.draft_mut().edit_schema(id, |schema| schema.comment = text)
        }
        other => {
            let kind =
                kind_of(other).ok_or_else(|| Error::unsupported(format!("COMMENT ON {}", keyword(other))))?;
            let id = lookup::relation_of(change, kind, &range_var(&name()?)?)?;
            match kind {
                Kind::Table => change.draft_mut().edit_table(id, |table| table.comment = text),
                Kind::View | Kind::MaterializedView => {
                    change.draft_mut().edit_view(id, |view| view.comment = text)
                }
                Kind::Sequence => change.draft_mut().edit_sequence(id, |sequence| sequence.comment = text),
                Kind::Index => change.draft_mut().edit_index(id, |index| index.comment = text),
            }
        }
    }
}

fn comment_on_column(change: &mut SchemaChange<'_>, name: &[&str], text: Option<String>) -> Result<()> {
    let Some((name, relation @ [_, ..])) = name.split_last() else {
        bail!(SYNTAX_ERROR, "column name must be qualified");
    };
    let relation = range_var(relation)?;
    match lookup::owned_relation(change, &relation)? {
        (Kind::Table, id) => {
            let column = column_of(change.draft().table(id)?, name)?.id;
            change.draft_mut().edit_column(id, column, |column| column.comment = text)
        }
        (Kind::View | Kind::MaterializedView, id) => change.draft_mut().edit_view(id, |view| {
            let column = view.columns.iter_mut().find(|column| column.name == *name);
            column.map(|column| column.comment = text).ok_or_else(|| no_column(&view.name, name))
        })?,
        _ => bail!(WRONG_OBJECT_TYPE, "cannot set comment on relation \"{}\"", relation.relname),
    }
}

fn comment_on_constraint(change: &mut SchemaChange<'_>, name: &[&str], text: Option<String>) -> Result<()> {
    let (name, relation) = name.split_last().ok_or_else(malformed)?;
    let table = lookup::relation_of(change, Kind::Table, &range_var(relation)?)?;
    match rule_named(change.draft().table(table)?, name)? {
        Rule::Key(id) => change.draft_mut().edit_index(id, |index| index.constraint_comment = text),
        Rule::NotNull(id) => {
            change.draft_mut().edit_column(table, id, |column| column.not_null_comment = text)
        }
        Rule::Check(id) => change.draft_mut().edit_table(table, |table| {
            table.checks.iter_mut().filter(|it| it.id == id).for_each(|it| it.comment.clone_from(&text));
        }),
        Rule::ForeignKey(id) => change.draft_mut().edit_table(table, |table| {
            table
                .foreign_keys
                .iter_mut()
                .filter(|it| it.id == id)
                .for_each(|it| it.comment.clone_from(&text));
        }),
    }
}
