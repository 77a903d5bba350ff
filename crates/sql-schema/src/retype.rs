//! `ALTER COLUMN … TYPE`. Rows are only read if the type may narrow, and only written if a value changes.

use pg_query::NodeEnum as N;
use pg_query::protobuf::{ColumnDef, Node, NullTest, NullTestType};
use sql_catalog::{Column, ColumnDefault, ColumnId, Object, Table};
use sql_functions::cast::{Coercion, coercion};
use sql_ir::{Expr, Var};
use sql_types::text::quote_identifier;
use sql_types::{Error, Oid, Result, Scalar, Type, bail, error};

use crate::change::Change;
use crate::column::{check_column_type, column};
use crate::expression::{bind_check, used_columns, without_implicit_casts};
use crate::rows::Scan;
use crate::syntax::{check_collation, malformed, required};

impl Change<'_> {
    pub async fn retype(&mut self, table: &Table, old: &Column, definition: &ColumnDef) -> Result<()> {
        let ty = sql_bind::type_name(required(&definition.type_name)?, &self.scope())?;
        check_column_type(&old.name, ty)?;
        definition.coll_clause.iter().try_for_each(|clause| check_collation(&clause.collname, ty))?;
        let position = table.position(old.id).ok_or_else(malformed)?;
        let itself = Expr::Var(Var(u32::try_from(position).map_err(Error::internal)?), old.ty);
        let source = match &definition.raw_default {
            Some(using) => self.bind_using(using, table, old, ty)?,
            None => itself.clone(),
        };
        // In PostgreSQL, all conversions of a statement see the row as it was before.
        let mut used = used_columns(&source, table).into_iter().chain([old]);
        if used.any(|column| self.retyped.contains(&column.id)) {
            return Err(Error::unsupported("using a column whose type the same statement has changed"));
        }
        self.retyped.push(old.id);
        if let Some(ColumnDefault::Identity(_, sequence)) = old.default {
            self.set_sequence_type(sequence, ty)?;
        }
        let Some(conversion) = assigned(source, ty) else {
            let (name, ty) = (&old.name, self.type_text(ty));
            return Err(error!(
                DATATYPE_MISMATCH,
                "column \"{name}\" cannot be cast automatically to type {ty}"
            )
            .with_hint(format!("You might need to specify \"USING {}::{ty}\".", quote_identifier(name))));
        };
        self.check_no_view(table.id, old)?;
        self.set_type(table.id, old, ty)?;
        let keeps_values = only_widens(&conversion, &itself);
        self.adapt_constraints(table.id, old.id)?;
        if !keeps_values {
            if self.changes_a_value(table, position, &conversion).await? {
                self.rewrite(table, Some((old.id, &conversion))).await?;
            }
            self.revalidate(table.id, old.id).await?;
        }
        Ok(())
    }

    fn bind_using(&self, using: &Node, table: &Table, column: &Column, ty: Type) -> Result<Expr> {
        if let Some(N::AConst(_)) = using.node {
            return sql_bind::constant(using, &column.name, ty, &self.scope());
        }
        // The binder takes conditions on a row, so this makes one and takes it apart again.
        let (arg, nulltesttype) = (Some(Box::new(using.clone())), NullTestType::IsNull.into());
        let test = N::NullTest(Box::new(NullTest { arg, nulltesttype, ..NullTest::default() }));
        match sql_bind::check(&Node { node: Some(test) }, table, &self.scope())? {
            Expr::IsNull(value) => Ok(*value),
            _ => Err(Error::unsupported("this expression after USING")),
        }
    }

    fn check_no_view(&self, table: Oid, column: &Column) -> Result<()> {
        for object in self.draft.objects() {
            if let Object::View(view) = object
                && view.sources.iter().any(|source| source.id == table && source.used.contains(&column.id))
            {
                return Err(error!(
                    FEATURE_NOT_SUPPORTED,
                    "cannot alter type of a column used by a view or rule"
                )
                .with_detail(format!("View {} depends on column \"{}\".", view.name, column.name)));
            }
        }
        Ok(())
    }

    /// Changes the type in the descriptor, and that of the default.
    fn set_type(&mut self, table: Oid, old: &Column, ty: Type) -> Result<()> {
        let mut new = Column { ty, ..old.clone() };
        if !matches!(old.default, Some(ColumnDefault::Identity(..)))
            && let Some(default) = self.bind_default(old, &self.scope())?
        {
            let Some(default) = assigned(without_implicit_casts(&default).clone(), ty) else {
                let (name, ty) = (&old.name, self.type_text(ty));
                bail!(
                    DATATYPE_MISMATCH,
                    "default for column \"{name}\" cannot be cast automatically to type {ty}"
                );
            };
            new.default = self.stored_default(&default, &new)?;
        }
        self.draft.edit_column(table, old.id, |column| *column = new)
    }

    /// Makes sure that the indexes and constraints of a column work with its new type.
    fn adapt_constraints(&mut self, table: Oid, id: ColumnId) -> Result<()> {
        let (table, scope) = (self.table(table)?, self.scope());
        let parts = table.all_indexes().flat_map(|index| &index.columns);
        parts.filter(|part| part.column == id).try_for_each(|part| self.check_indexable(&table, part))?;
        for child in table.referenced_by.iter().chain([&table.id]) {
            let child = self.draft.table(*child)?;
            child.foreign_keys.iter().try_for_each(|key| self.check_key_types(child, key))?;
        }
        let mut checks = table.checks.clone();
        for check in checks.iter_mut().filter(|check| check.columns.contains(&id)) {
            check.expression = self.stored_check(&bind_check(check, &table, &scope)?, &table)?;
        }
        self.draft.edit_table(table.id, |table| table.checks = checks)
    }

    async fn changes_a_value(&mut self, table: &Table, position: usize, conversion: &Expr) -> Result<bool> {
        if crate::expression::is_volatile(conversion) {
            return Ok(true);
        }
        let (scope, mut scan) = (self.scope(), Scan::new(self, table));
        while let Some(row) = scan.next(self.transaction).await? {
            let value = self.evaluate(conversion, &row, &scope).await?;
            if !row.get(position).is_some_and(|old| old.is_identical(&value)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Validates all constraints that concern a column.
    async fn revalidate(&mut self, table: Oid, id: ColumnId) -> Result<()> {
        let table = self.table(table)?;
        let column = column(&table, id)?;
        if column.not_null {
            self.validate_not_null(&table, column).await?;
        }
        for check in table.checks.iter().filter(|check| check.validated && check.columns.contains(&id)) {
            self.validate_check(&table, check).await?;
        }
        for key in table.foreign_keys.iter().filter(|key| key.validated && key.columns.contains(&id)) {
            self.validate_foreign_key(&table, key).await?;
        }
        for child in &table.referenced_by {
            let child = self.table(*child)?;
            for key in &child.foreign_keys {
                if key.validated && key.parent == table.id && key.parent_columns.contains(&id) {
                    self.validate_foreign_key(&child, key).await?;
                }
            }
        }
        Ok(())
    }
}

/// Returns a value with the cast that stores it in a column, if there is one.
pub(crate) fn assigned(value: Expr, ty: Type) -> Option<Expr> {
    if value.ty() == ty {
        return Some(value);
    }
    let allowed = value.ty().base() == ty.base() || coercion(value.ty(), ty)? <= Coercion::Assignment;
    allowed.then(|| Expr::Cast(Box::new(value), ty, Coercion::Assignment))
}

/// Returns whether an expression is a column with casts that accept all its values as they are.
fn only_widens(mut expr: &Expr, column: &Expr) -> bool {
    while let Expr::Cast(inner, ty, _) = expr
        && includes(*ty, inner.ty())
    {
        expr = inner;
    }
    expr == column
}

/// Returns whether each value of `narrow` is one of `wide`.
fn includes(wide: Type, narrow: Type) -> bool {
    use Scalar::{Int2, Int4, Int8, Numeric, Text, Time, Timestamp, TimestampTz, Varchar};
    let is_longer = wide.modifier < 0 || (0..=wide.modifier).contains(&narrow.modifier);
    wide.is_array == narrow.is_array
        && match (narrow.scalar, wide.scalar) {
            (Int2, Int4 | Int8) | (Int4, Int8) => true,
            (Text | Varchar, Text | Varchar) => is_longer,
            (from, to) if from != to => false,
            (Time | Timestamp | TimestampTz, _) => is_longer,
            // The low half of the modifier is the scale.
            (Numeric, _) => wide.modifier < 0 || is_longer && (wide.modifier ^ narrow.modifier) & 0xffff == 0,
            _ => wide.modifier < 0 || wide == narrow,
        }
}
