//! The stack of the queries that are being bound.

use std::{iter, mem};

use sql_types::{Error, Result};

use super::Binder;
use crate::scope::Level;

/// The query that is being bound, and the queries around it. Their levels are numbered from the outermost.
#[derive(Default)]
pub(crate) struct Scopes {
    current: Level,
    outer: Vec<Level>,
    /// The outermost level whose names are visible. A view or a default sees nothing of the statement that uses it.
    floor: usize,
}

impl Scopes {
    pub(crate) fn current(&self) -> &Level {
        &self.current
    }

    pub(crate) fn current_mut(&mut self) -> &mut Level {
        &mut self.current
    }

    /// Returns the number of the current level.
    pub(crate) fn current_number(&self) -> usize {
        self.outer.len()
    }

    /// Returns the level with this number.
    pub(crate) fn at(&self, number: usize) -> &Level {
        self.outer.get(number).unwrap_or(&self.current)
    }

    pub(crate) fn at_mut(&mut self, number: usize) -> &mut Level {
        self.outer.get_mut(number).unwrap_or(&mut self.current)
    }

    /// Returns the levels whose names are visible, from the innermost.
    pub(crate) fn visible(&self) -> impl Iterator<Item = &Level> {
        iter::once(&self.current).chain(self.outer.iter().skip(self.floor).rev())
    }
}

impl Binder<'_> {
    /// Binds a query within the current query.
    pub(crate) fn in_new_level<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.scopes.outer.push(mem::take(&mut self.scopes.current));
        let result = self.nested(3, bind);
        self.scopes.current = self.scopes.outer.pop().unwrap_or_default();
        result
    }

    /// Binds stored text in a level of its own. Positions in that text would mean nothing to the client.
    pub(crate) fn in_isolation<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let (mark, level) = (self.variables.mark(), self.scopes.current_number() + 1);
        let floor = mem::replace(&mut self.scopes.floor, level);
        let result = self.in_new_level(bind);
        self.scopes.floor = floor;
        self.variables.forget_uses(mark, 0);
        result.map_err(|error| Error::new(error.state, &error.message))
    }
}
