//! The simple query protocol.

use std::ops::Range;
use std::sync::Arc;

use sql_functions::Environment;
use sql_types::{Error, Result, Value};
use sql_wire::Response;

use super::copy_in::Origin;
use super::step::{Action, Script, Step};
use super::{Block, Ending, Session, Started};
use crate::literals::Lifted;
use crate::parsing::split_script;
use crate::portal::{Portal, Progress};
use crate::reserve;
use crate::statement::{Command, Tree};

/// What a text says.
enum Meaning {
    /// One statement, with the values of the literals that were lifted out of it.
    One(Command, Vec<Value>),
    /// Where its statements are.
    Several(Vec<Range<usize>>),
}

impl Session {
    pub(super) async fn query(&mut self, text: &Arc<str>, is_first_attempt: bool) -> Result<Option<Ending>> {
        self.show_active(text);
        self.state.unnamed = None;
        self.portals.remove("");
        self.source = Some((text.clone(), 0));
        match self.command_for(text)? {
            Meaning::One(command, parameters) => {
                self.simple_statement(command, parameters, true, is_first_attempt).await
            }
            Meaning::Several(spans) => self.queue_script(text, &spans).map(|()| None),
        }
    }

    /// Finds out what a text says.
    fn command_for(&mut self, text: &str) -> Result<Meaning> {
        if let Some(command) = self.cached(text, None)? {
            return Ok(Meaning::One(command, Vec::new()));
        }
        // An error must be that of the text as it was sent.
        if let Some(Ok(meaning)) = Lifted::new(text).map(|lifted| self.command_for_lifted(&lifted)) {
            return Ok(meaning);
        }
        if let Some(spans) = split_script(text, &self.identity.budget)? {
            return Ok(Meaning::Several(spans));
        }
        let (mut trees, _memory) = Tree::parse(text, &self.identity.budget)?;
        let command = trees.pop().map_or(Ok(Command::Empty), |tree| self.compile(tree, None))?;
        Ok(Meaning::One(command, Vec::new()))
    }

    fn command_for_lifted(&mut self, lifted: &Lifted<'_>) -> Result<Meaning> {
        let types = Some(lifted.types.as_slice());
        let command = match self.cached(&lifted.text, types)? {
            Some(command) => command,
            None => {
                let (mut trees, _memory) = Tree::parse(&lifted.text, &self.identity.budget)?;
                trees.pop().map_or(Ok(Command::Empty), |tree| self.compile(tree, types))?
            }
        };
        let Command::Query(planned) = &command else {
            return Err(Error::internal("a lifted text is no query"));
        };
        let parameters = lifted.values(&planned.plan.parameters, self.scope()?.context())?;
        Ok(Meaning::One(command, parameters))
    }

    /// Replaces the present step by one for each statement, because a transaction may begin at any of them.
    fn queue_script(&mut self, text: &Arc<str>, spans: &[Range<usize>]) -> Result<()> {
        let memory = reserve(&self.identity.budget, text.len() + spans.len() * size_of::<Step>())?;
        let script = Arc::new(Script { text: text.clone(), _memory: memory });
        self.log.retract();
        for (index, span) in spans.iter().rev().enumerate() {
            let action =
                Action::Statement { script: script.clone(), span: span.clone(), is_last: index == 0 };
            self.queue.push_front(Step::new(action, self.statement_time));
        }
        Ok(())
    }

    pub(super) async fn script_statement(
        &mut self,
        script: &Script,
        span: Range<usize>,
        is_last: bool,
    ) -> Result<Option<Ending>> {
        // A long script may never have to wait for the store.
        self.identity.client.yield_now().await;
        self.state.began.get_or_insert(self.statement_time);
        if self.state.block == Block::None {
            self.state.block = Block::Implicit;
        }
        if self.output.is_full() {
            self.send_part().await?;
        }
        self.source = Some((script.text.clone(), span.start));
        let text = script.text.get(span).unwrap_or_default();
        let Meaning::One(command, parameters) = self.command_for(text)? else {
            return Err(Error::internal("a statement of a script has split"));
        };
        self.simple_statement(command, parameters, is_last, false).await
    }

    async fn simple_statement(
        &mut self,
        command: Command,
        parameters: Vec<Value>,
        is_last: bool,
        may_assume: bool,
    ) -> Result<Option<Ending>> {
        let memory = reserve(&self.identity.budget, command.bytes())?;
        let mut portal = Portal::new(Progress::Waiting(command, parameters, Vec::new()), None, memory);
        let tag = match self.start(&mut portal, may_assume, true).await? {
            Started::Empty => {
                self.output.push(Response::EmptyQuery);
                None
            }
            Started::Ends(ending) => return Ok(Some(ending)),
            Started::Receiving(copy) => {
                self.begin_receiving(copy, Origin::Query { is_last });
                return Ok(None);
            }
            Started::Done(tag) => Some(tag),
            Started::Returning => {
                if let Some(columns) = &portal.columns {
                    self.output.push(Response::RowDescription(columns, &portal.formats));
                }
                self.resume(&mut portal, None).await?
            }
        };
        if is_last {
            return self.end_batch(tag).await;
        }
        self.confirm().await?;
        tag.into_iter().for_each(|tag| self.output.complete(tag));
        Ok(None)
    }
}
