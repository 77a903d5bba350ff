//! `COMMENT ON`.

use pg_query::protobuf::{CommentStmt, ObjectType};
use sql_catalog::Kind;
use sql_types::{Error, Result, bail};

use crate::change::Change;
use crate::lookup::{check_not_built_in, column_of, kind_of, no_column};
use crate::naming::{Rule, rule_named};
use crate::syntax::{dotted, keyword, malformed, optional, range_var, required};

impl Change<'_> {
    pub fn comment(&mut self, statement: &CommentStmt) -> Result<()> {
        let text = optional(&statement.comment).map(str::to_owned);
        let name = || dotted(required(&statement.object)?);
        match statement.objtype() {
            ObjectType::ObjectColumn => self.comment_on_column(&name()?, text),
            ObjectType::ObjectTabconstraint => self.comment_on_constraint(&name()?, text),
            ObjectType::ObjectType => {
                self.draft.edit_enum(self.enum_named(&name()?)?, |ty| ty.comment = text)
            }
            ObjectType::ObjectSchema => {
                let id = self.owned_schema(&name()?.concat())?;
                check_not_built_in(id)?;
                self.draft.edit_schema(id, |schema| schema.comment = text)
            }
            other => {
                let kind = kind_of(other)
                    .ok_or_else(|| Error::unsupported(format!("COMMENT ON {}", keyword(other))))?;
                let id = self.relation_of(kind, &range_var(&name()?)?)?;
                match kind {
                    Kind::Table => self.draft.edit_table(id, |table| table.comment = text),
                    Kind::View | Kind::MaterializedView => {
                        self.draft.edit_view(id, |view| view.comment = text)
                    }
                    Kind::Sequence => self.draft.edit_sequence(id, |sequence| sequence.comment = text),
                    Kind::Index => self.draft.edit_index(id, |index| index.comment = text),
                }
            }
        }
    }

    fn comment_on_column(&mut self, name: &[&str], text: Option<String>) -> Result<()> {
        let Some((name, relation @ [_, ..])) = name.split_last() else {
            bail!(SYNTAX_ERROR, "column name must be qualified");
        };
        let relation = range_var(relation)?;
        match self.relation(&relation)? {
            (Kind::Table, id) => {
                let column = column_of(self.draft.table(id)?, name)?.id;
                self.draft.edit_column(id, column, |column| column.comment = text)
            }
            (Kind::View | Kind::MaterializedView, id) => self.draft.edit_view(id, |view| {
                let column = view.columns.iter_mut().find(|column| column.name == *name);
                column.map(|column| column.comment = text).ok_or_else(|| no_column(&view.name, name))
            })?,
            _ => bail!(WRONG_OBJECT_TYPE, "cannot set comment on relation \"{}\"", relation.relname),
        }
    }

    fn comment_on_constraint(&mut self, name: &[&str], text: Option<String>) -> Result<()> {
        let (name, relation) = name.split_last().ok_or_else(malformed)?;
        let table = self.relation_of(Kind::Table, &range_var(relation)?)?;
        match rule_named(self.draft.table(table)?, name)? {
            Rule::Key(id) => self.draft.edit_index(id, |index| index.constraint_comment = text),
            Rule::NotNull(id) => self.draft.edit_column(table, id, |column| column.not_null_comment = text),
            Rule::Check(id) => self.draft.edit_table(table, |table| {
                table.checks.iter_mut().filter(|it| it.id == id).for_each(|it| it.comment.clone_from(&text));
            }),
            Rule::ForeignKey(id) => self.draft.edit_table(table, |table| {
                table
                    .foreign_keys
                    .iter_mut()
                    .filter(|it| it.id == id)
                    .for_each(|it| it.comment.clone_from(&text));
            }),
        }
    }
}
