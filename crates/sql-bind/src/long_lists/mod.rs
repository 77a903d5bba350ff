//! Parses long lists piece by piece: the rows of `VALUES`, and the items of `IN (…)` and `ARRAY[…]`.
//!
//! A parse tree takes over ten times the memory of the bound items. So the parser gets a text in which runs of items,
//! the *pieces*, are replaced by placeholders. When the binder reaches a placeholder, it parses that piece alone, binds
//! its items, and drops their tree. Only then is a syntax error in the piece found.

mod find;

use std::collections::BTreeMap;

use pg_query::NodeEnum;
use pg_query::protobuf::{Node, ParamRef};
use sql_types::{Error, Result};

pub use self::find::LongLists;
use crate::binder::Binder;
use crate::parse::parse;

/// Stands for a piece. It is valid both as a row and as an expression, but no statement can have a parameter 0.
const PLACEHOLDER: &str = "($0)";

/// What the items of a list are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ListKind {
    Rows,
    Expressions,
}

impl ListKind {
    /// Returns the texts before and after a piece that make a statement of it. A dummy item follows the piece, so that
    /// a syntax error at its end is reported at a comma, as it is in the whole text.
    fn frame(self) -> (&'static str, &'static str) {
        match self {
            Self::Rows => ("VALUES ", ",(0)"),
            Self::Expressions => ("VALUES (", ",0)"),
        }
    }
}

#[derive(Clone, Debug)]
struct Piece {
    kind: ListKind,
    /// The items within their [frame](ListKind::frame).
    statement: String,
}

impl Piece {
    fn parse(&self) -> Result<Vec<Node>> {
        let lost = || Error::internal("a piece of a long list has no items");
        let Some(NodeEnum::SelectStmt(query)) = parse(&self.statement)?.pop().and_then(|it| it.node.node)
        else {
            return Err(lost());
        };
        let mut items = query.values_lists;
        if self.kind == ListKind::Expressions {
            let Some(NodeEnum::List(row)) = items.pop().and_then(|row| row.node) else { return Err(lost()) };
            items = row.items;
        }
        items.pop();
        Ok(items)
    }
}

/// The pieces that a parse tree lacks, by where they begin in its text.
#[derive(Clone, Default, Debug)]
pub struct Pieces(BTreeMap<usize, Piece>);

impl Pieces {
    /// Returns the piece that an item stands for, and where it begins.
    fn of(&self, item: &Node) -> Option<(usize, &Piece)> {
        let value = match &item.node {
            Some(NodeEnum::List(row)) if row.items.len() == 1 => &row.items[0],
            _ => item,
        };
        let Some(NodeEnum::ParamRef(ParamRef { number: 0, location })) = value.node else { return None };
        // The parenthesis of the placeholder comes first.
        let start = usize::try_from(location).ok()?.checked_sub(1)?;
        Some((start, self.0.get(&start)?))
    }
}

/// Converts the locations in the tree of an item into locations in the whole text.
#[derive(Clone, Copy, Default)]
pub(crate) struct Shift {
    from: usize,
    to: usize,
}

impl Shift {
    pub(crate) fn apply(self, location: &mut i32) {
        if let Ok(known) = usize::try_from(*location) {
            *location = i32::try_from(known.saturating_sub(self.from) + self.to).unwrap_or(-1);
        }
    }
}

impl Binder<'_> {
    /// Calls `bind` for each item of a list that may be long. `bind` has to shift the locations that it keeps.
    pub(crate) fn each_item(
        &mut self,
        list: &[Node],
        mut bind: impl FnMut(&mut Self, &Node, Shift) -> Result<()>,
    ) -> Result<()> {
        for node in list {
            let Some((start, piece)) = self.pieces.and_then(|pieces| pieces.of(node)) else {
                bind(self, node, Shift::default())?;
                continue;
            };
            self.environment.check_interrupt()?;
            let (shift, mark) =
                (Shift { from: piece.kind.frame().0.len(), to: start }, self.variables.mark());
            // Locations now count from the start of the piece, so a `$0` within it must not pass for a placeholder.
            let pieces = self.pieces.take();
            let result =
                piece.parse().and_then(|items| items.iter().try_for_each(|item| bind(self, item, shift)));
            self.pieces = pieces;
            self.variables.shift_uses(mark, shift);
            result.map_err(|error| error.moved(shift.from, shift.to))?;
        }
        Ok(())
    }
}
