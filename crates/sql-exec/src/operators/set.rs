//! `DISTINCT`, and the set operations.

use sql_ir::{Expr, Operator, Var};
use sql_types::Result;

use super::evaluating::Evaluating;
use super::sieve::{Rule, Sieve};
use super::{Executor, Loading, Next, Node, build};
use crate::context::Context;

pub(super) struct Distinct<'p> {
    input: Node<'p>,
    keys: &'p [Expr],
    columns: &'p [Var],
    sieve: Option<Sieve>,
}

impl<'p> Distinct<'p> {
    pub fn new(input: Node<'p>, keys: &'p [Expr], columns: &'p [Var]) -> Self {
        Self { input, keys, columns, sieve: None }
    }
}

impl Evaluating for Distinct<'_> {
    async fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let sieve = self.sieve.get_or_insert_with(|| Sieve::new(Rule { intersect: false, all: false }, cx));
        while !sieve.has_left_ended() && pull!(self.input, cx) {
            if sieve.add_left(cx.eval_all(self.keys).await?, self.columns, cx)? {
                return Ok(Next::Row);
            }
        }
        sieve.next_late_row(self.columns, cx)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        match &mut self.sieve {
            Some(sieve) if sieve.has_left_ended() => Box::pin(sieve.decide(cx)),
            _ => self.input.next_batch(cx),
        }
    }

    fn rewind(&mut self) {
        self.sieve = None;
        self.input.rewind();
    }
}

pub(super) struct Append<'p> {
    inputs: Vec<Node<'p>>,
    /// The input that is being read.
    position: usize,
}

impl<'p> Append<'p> {
    pub fn new(inputs: Vec<Node<'p>>) -> Self {
        Self { inputs, position: 0 }
    }
}

impl Executor for Append<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        while let Some(input) = self.inputs.get_mut(self.position) {
            if pull!(*input, cx) {
                return Ok(Next::Row);
            }
            self.position += 1;
        }
        Ok(Next::Done)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        self.inputs[self.position].next_batch(cx)
    }

    fn rewind(&mut self) {
        // The earlier inputs were rewound when they ended.
        if let Some(input) = self.inputs.get_mut(std::mem::take(&mut self.position)) {
            input.rewind();
        }
    }
}

/// `INTERSECT`, or else `EXCEPT`.
pub(super) struct SetOp<'p> {
    left: Node<'p>,
    right: &'p Operator,
    rule: Rule,
    columns: &'p [Var],
    /// `None` until the right side has been read.
    sieve: Option<Sieve>,
}

impl<'p> SetOp<'p> {
    pub fn new(left: Node<'p>, right: &'p Operator, rule: Rule, columns: &'p [Var]) -> Self {
        Self { left, right, rule, columns, sieve: None }
    }

    async fn read_right(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let (mut sieve, mut right) = (Sieve::new(self.rule, cx), build(cx.plan, self.right)?);
        while cx.next(&mut *right).await? {
            sieve.add_right(cx.save(self.columns), cx)?;
        }
        self.sieve = Some(sieve);
        Ok(())
    }
}

impl Executor for SetOp<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        let Some(sieve) = &mut self.sieve else { return Ok(Next::EndOfBatch) };
        while !sieve.has_left_ended() && pull!(self.left, cx) {
            if sieve.add_left(cx.save(self.columns), self.columns, cx)? {
                return Ok(Next::Row);
            }
        }
        sieve.next_late_row(self.columns, cx)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        match self.sieve {
            None => Box::pin(self.read_right(cx)),
            Some(ref mut sieve) if sieve.has_left_ended() => Box::pin(sieve.decide(cx)),
            Some(_) => self.left.next_batch(cx),
        }
    }

    fn rewind(&mut self) {
        self.sieve = None;
        self.left.rewind();
    }
}
