//! What the operators of a running statement share.

use std::collections::BTreeMap;

use sql_functions::Environment;
use sql_ir::{Evaluator, Plan, SubqueryId, Var};
use sql_spill::{Limits, Workspace};
use sql_txn::{Mark, Transaction};
use sql_types::key::{self, Direction};
use sql_types::{Budget, Result, Value, packed};

use crate::mutant::{Mutant, planted};
use crate::operators::CacheSlot;
use crate::subquery::Members;
use crate::{RowSource, Runtime, Sequences, write};

/// After this many steps, a statement lets other tasks run.
const STEPS_PER_TURN: usize = 512;

/// The values of some variables.
pub(crate) type Row = Box<[Value]>;

/// Returns roughly the bytes that these values take as an entry of a collection.
pub(crate) fn size_of_row(values: &[Value]) -> usize {
    48 + values.iter().map(Value::size).sum::<usize>()
}

/// Returns bytes that are equal and that sort as these values do.
pub(crate) fn key_of(values: &[Value]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(32);
    values.iter().for_each(|value| key::write(value, Direction::default(), &mut bytes));
    bytes
}

/// The state of a running statement.
pub(crate) struct Frame {
    pub registers: Vec<Value>,
    parameters: Vec<Value>,
    mark: Mark,
    pending: write::Events,
    shared: Shared,
}

/// What a statement keeps beyond a single run of an operator.
#[derive(Default)]
pub(crate) struct Shared {
    pub caches: Vec<CacheSlot>,
    pub members: BTreeMap<SubqueryId, Members>,
    /// The number of rows for the command tag.
    pub changed: u64,
    /// How many more rows the client has asked for, if it has said so. No more than these are locked.
    pub fetched: Option<usize>,
    /// If present, the input of a write runs once for each of these rows, which are its parameters.
    source: Option<Box<dyn RowSource>>,
    /// The snapshot with which it has begun to read. A transaction that waits for a lock may move on to a later one.
    first_snapshot: Option<u64>,
    steps: usize,
}

impl Frame {
    pub fn new(plan: &Plan, parameters: Vec<Value>, mark: Mark) -> Self {
        let caches = std::iter::repeat_with(CacheSlot::default).take(plan.caches).collect();
        Self {
            registers: vec![Value::Null; plan.vars.len()],
            parameters,
            mark,
            pending: write::Events::default(),
            shared: Shared { caches, ..Shared::default() },
        }
    }

    pub fn set_source(&mut self, source: Box<dyn RowSource>) {
        self.shared.source = Some(source);
    }

    pub fn set_fetched(&mut self, rows: Option<usize>) {
        self.shared.fetched = rows;
    }

    pub fn changed(&self) -> u64 {
        self.shared.changed
    }

    pub fn context<'a>(&'a mut self, plan: &'a Plan, runtime: &'a mut Runtime<'_>) -> Context<'a> {
        Context {
            plan,
            transaction: runtime.transaction,
            environment: runtime.environment,
            budget: runtime.budget,
            sequences: runtime.sequences,
            mark: self.mark,
            may_wait: plan.waits,
            pending: &mut self.pending,
            shared: &mut self.shared,
            registers: &mut self.registers,
            parameters: &mut self.parameters,
        }
    }
}

/// A running statement, with what its session has lent it.
pub(crate) struct Context<'a> {
    pub plan: &'a Plan,
    pub transaction: &'a mut Transaction,
    pub environment: &'a dyn Environment,
    pub budget: &'a Budget,
    pub sequences: &'a mut dyn Sequences,
    /// The start of the statement.
    pub mark: Mark,
    /// Whether the expressions that are now evaluated may [wait](sql_ir::Expr::waits).
    pub may_wait: bool,
    /// What the writes of the statement leave for its end.
    pub pending: &'a mut write::Events,
    pub shared: &'a mut Shared,
    registers: &'a mut [Value],
    parameters: &'a mut Vec<Value>,
}

impl Context<'_> {
    /// Returns the value of a variable.
    pub fn get(&self, var: Var) -> &Value {
        &self.registers[var.0 as usize]
    }

    /// Sets a variable.
    pub fn set(&mut self, var: Var, value: Value) {
        self.registers[var.0 as usize] = value;
    }

    /// Returns the values of variables.
    pub fn save(&self, vars: &[Var]) -> Row {
        vars.iter().map(|var| self.get(*var).clone()).collect()
    }

    /// Sets variables.
    pub fn restore(&mut self, vars: &[Var], values: impl IntoIterator<Item = Value>) {
        vars.iter().zip(values).for_each(|(var, value)| self.set(*var, value));
    }

    /// Replaces the contents of a buffer by the packed values of variables, and returns those.
    pub fn pack<'b>(&self, vars: &[Var], buffer: &'b mut Vec<u8>) -> &'b [u8] {
        buffer.clear();
        packed::write_all(vars.iter().map(|var| self.get(*var)), buffer);
        buffer
    }

    /// Sets variables to the packed values at the front of `bytes`.
    pub fn unpack(&mut self, vars: &[Var], bytes: &mut &[u8]) -> Result<()> {
        vars.iter().try_for_each(|var| packed::read(bytes).map(|value| self.set(*var, value)))
    }

    /// Returns the memory of the statement, with the scratch space.
    pub fn workspace(&self) -> Workspace {
        self.transaction.workspace().with_budget(self.budget)
    }

    pub fn scratch_limits(&self) -> &Limits {
        self.transaction.workspace().limits()
    }

    /// Sets variables to NULL.
    pub fn clear(&mut self, vars: &[Var]) {
        self.restore(vars, std::iter::repeat(Value::Null));
    }

    /// Returns the number of rows in the variable of a limit, if there is a limit.
    pub fn limit(&self, var: Option<Var>) -> Option<usize> {
        match self.get(var?) {
            Value::Int(rows) => usize::try_from(*rows).ok(),
            _ => None,
        }
    }

    /// Makes the next row of the source the parameters, and returns whether there is one. Without a source, it is `None`.
    pub fn next_parameters(&mut self) -> Result<Option<bool>> {
        let Some(source) = &mut self.shared.source else { return Ok(None) };
        Ok(Some(source.next(self.environment.context())?.map(|row| *self.parameters = row).is_some()))
    }

    pub fn evaluator(&mut self) -> Evaluator<'_> {
        Evaluator { registers: self.registers, parameters: self.parameters, environment: self.environment }
    }

    /// Returns the point from which scans read.
    pub fn scan_mark(&self) -> Mark {
        if planted(Mutant::StatementSeesItsOwnWrites) { Mark::LATEST } else { self.mark }
    }

    /// Returns a timestamp that is no later than any at which it has read, or 0 if it has read nothing yet.
    pub fn first_snapshot(&mut self) -> u64 {
        self.shared.first_snapshot = self.shared.first_snapshot.or(self.transaction.chosen_snapshot());
        self.shared.first_snapshot.unwrap_or_default()
    }

    pub fn count_step(&mut self) {
        self.shared.steps += 1;
    }

    pub fn count_steps(&mut self, steps: usize) {
        self.shared.steps += steps;
    }

    /// Returns whether it is time to call [`Context::end_turn`].
    pub fn is_turn_over(&self) -> bool {
        self.shared.steps >= STEPS_PER_TURN || self.environment.has_worked_hard()
    }

    /// Lets other tasks run, and the session cancel the statement.
    pub async fn end_turn(&mut self) {
        self.shared.steps = 0;
        self.environment.yield_now().await;
    }

    /// Counts a step of a long loop, and now and then lets other tasks run.
    pub async fn tick(&mut self) {
        self.count_step();
        if self.is_turn_over() {
            self.end_turn().await;
        }
    }
}
