//! The variables of a statement, and the references to them.

use std::sync::Arc;

use sql_catalog::{ColumnId, Privileges};
use sql_ir::{Expr, Var};
use sql_types::{Oid, Result};

use super::Binder;
use crate::expr::Fields;
use crate::long_lists::Shift;
use crate::walk;

/// What is known about a variable.
#[derive(Clone)]
pub(crate) struct VarInfo {
    pub name: Arc<str>,
    /// The name of its item of `FROM`.
    pub qualifier: Option<Arc<str>>,
    /// The level whose expressions can use it.
    pub level: usize,
    pub role: Role,
    /// The table or view that it comes from.
    pub origin: Option<(Oid, ColumnId)>,
    /// Its place in the sources of a new view.
    pub source: Option<(usize, ColumnId)>,
    /// The table of a write, if it is one of its columns. Using such a column takes the privilege to read it.
    pub destination: Option<Oid>,
    /// The fields, if it is a record.
    pub fields: Option<Fields>,
}

/// What defines a variable.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// An item of `FROM`.
    Column,
    Aggregate,
    Window,
    /// A function that returns a set, outside `FROM`.
    Set,
    /// An intermediate result.
    Temporary,
}

/// A reference to a variable.
#[derive(Clone, Copy)]
pub(crate) struct Use {
    pub var: Var,
    pub level: usize,
    pub role: Role,
    pub location: i32,
}

#[derive(Default)]
pub(crate) struct Variables {
    infos: Vec<VarInfo>,
    /// The references so far. What an expression refers to is what binding it has appended.
    uses: Vec<Use>,
    /// The number of items in all `FROM` clauses.
    from_items: usize,
}

impl Variables {
    pub(crate) fn count(&self) -> usize {
        self.infos.len()
    }

    pub(crate) fn info(&self, var: Var) -> &VarInfo {
        &self.infos[var.0 as usize]
    }

    pub(crate) fn info_mut(&mut self, var: Var) -> &mut VarInfo {
        &mut self.infos[var.0 as usize]
    }

    pub(crate) fn origin(&self, value: &Expr) -> Option<(Oid, ColumnId)> {
        match value {
            Expr::Var(var, _) => self.info(*var).origin,
            _ => None,
        }
    }

    pub(crate) fn count_from_item(&mut self) {
        self.from_items += 1;
    }

    /// Returns the names by which `EXPLAIN` shows the variables. They are qualified only if that could matter.
    pub(crate) fn labels(&self) -> Vec<String> {
        let label = |info: &VarInfo| match &info.qualifier {
            Some(qualifier) if self.from_items > 1 => format!("{qualifier}.{}", info.name),
            _ => info.name.to_string(),
        };
        self.infos.iter().map(label).collect()
    }

    /// Returns the number of references so far, by which the later references can be found.
    pub(crate) fn mark(&self) -> usize {
        self.uses.len()
    }

    /// Returns the references since a [mark](Self::mark).
    pub(crate) fn uses_since(&self, mark: usize) -> impl Iterator<Item = Use> {
        self.uses.iter().skip(mark).copied()
    }

    /// Notes references again, at the place that uses a `WITH` query.
    pub(crate) fn repeat_uses(&mut self, uses: &[Use]) {
        self.uses.extend(uses);
    }

    /// Shifts the locations of the references since a mark.
    pub(crate) fn shift_uses(&mut self, mark: usize, shift: Shift) {
        self.uses.iter_mut().skip(mark).for_each(|it| shift.apply(&mut it.location));
    }

    /// Forgets the references since a mark to the variables of `level` and of the levels within it.
    pub(crate) fn forget_uses(&mut self, mark: usize, level: usize) {
        self.uses.extract_if(mark.., |it| it.level >= level).for_each(drop);
    }
}

impl Binder<'_> {
    pub(crate) fn new_var(&mut self, name: impl Into<Arc<str>>, role: Role) -> Result<Var> {
        self.expand(1)?;
        let var = Var(self.variables.infos.len() as u32);
        let (name, level) = (name.into(), self.scopes.current_number());
        self.variables.infos.push(VarInfo {
            name,
            qualifier: None,
            level,
            role,
            origin: None,
            source: None,
            destination: None,
            fields: None,
        });
        Ok(var)
    }

    /// Returns a new variable that will hold the value of an expression.
    pub(crate) fn var_for(&mut self, name: impl Into<Arc<str>>, role: Role, value: &Expr) -> Result<Var> {
        let var = self.new_var(name, role)?;
        let (origin, fields) = (self.variables.origin(value), self.fields(value));
        let info = self.variables.info_mut(var);
        (info.origin, info.fields) = (origin, fields);
        Ok(var)
    }

    /// Notes a reference to the variables of a value.
    pub(crate) fn note_use(&mut self, value: &Expr, location: i32) {
        walk::vars(value, &mut |var| {
            let VarInfo { level, role, source, destination, .. } = *self.variables.info(var);
            destination.into_iter().for_each(|table| self.require(table, Privileges::SELECT));
            self.variables.uses.push(Use { var, level, role, location });
            if let Some((source, column)) = source {
                self.views.note_column(source, column);
            }
        });
    }

    /// Returns where a variable of the current level with this role was used since `mark`.
    pub(crate) fn find_use(&self, mark: usize, role: Role) -> Option<i32> {
        let level = self.scopes.current_number();
        self.variables.uses_since(mark).find(|it| it.level == level && it.role == role).map(|it| it.location)
    }
}
