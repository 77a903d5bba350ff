//! The extended query protocol.

use sql_catalog::Catalog;
use sql_functions::Environment;
use sql_types::{Error, Oid, Result, Scalar, Type, Value, bail, binary, error, text};
use sql_wire::{Bind, Execute, Formats, Parse, Response, Target, truncate_name};

use super::copy_in::Origin;
use super::{Block, Ending, Session, Started};
use crate::portal::{Portal, Progress};
use crate::scope::Scope;
use crate::statement::{Command, Prepared, Tree, Verb};
use crate::{lock, reserve};

impl Session {
    pub(super) fn parse(&mut self, Parse { name, text, types }: &Parse) -> Result<()> {
        if name.is_empty() {
            self.state.unnamed = None;
        }
        let types = types.iter().map(|oid| self.parameter_type(*oid)).collect::<Result<Vec<_>>>()?;
        let prepared = match self.cached(text, Some(&types))? {
            Some(command) => self.prepare_known(text, command, types)?,
            None => {
                self.source = Some((text.clone(), 0));
                let (mut trees, _memory) = Tree::parse(text, &self.identity.budget)?;
                match trees.pop() {
                    _ if !trees.is_empty() => {
                        bail!(SYNTAX_ERROR, "cannot insert multiple commands into a prepared statement")
                    }
                    Some(tree) if Verb::of(&tree.node).is_some() => {
                        self.prepare_query(text, tree.syntax(), &types, false)?
                    }
                    Some(tree) => self.prepare_known(text, self.utility_command(tree), types)?,
                    None => self.prepare_known(text, Command::Empty, types)?,
                }
            }
        };
        self.add_prepared(truncate_name(name), prepared)?;
        self.output.push(Response::ParseComplete);
        Ok(())
    }

    fn parameter_type(&mut self, oid: Oid) -> Result<Type> {
        let enumeration =
            |catalog: &Catalog, id| catalog.enumeration(id).ok().map(|_| Type::of(Scalar::Enum(id)));
        if let Some(ty) = if oid == 0 { Some(Type::UNKNOWN) } else { Type::with_oid(oid) } {
            return Ok(ty);
        }
        self.check_not_failed()?;
        let catalog = self.transaction()?.catalog();
        let ty = enumeration(catalog, oid).or_else(|| enumeration(catalog, oid - 1).map(Type::array));
        ty.ok_or_else(|| Error::unsupported(format!("a parameter of the type with OID {oid}")))
    }

    fn prepare_known(&mut self, text: &str, command: Command, types: Vec<Type>) -> Result<Prepared> {
        let (parameters, columns) = match &command {
            Command::Empty => (types, None),
            Command::Query(planned) => (planned.plan.parameters.clone(), planned.columns.clone()),
            Command::Utility(tree) if tree.ends_failure() => (types, None),
            Command::Utility(tree) => {
                self.check_not_failed()?;
                (self.utility_parameters(tree, types)?, self.utility_columns(&tree.node)?)
            }
        };
        self.prepare_command(text, Some(command), parameters, columns)
    }

    pub(super) fn bind(&mut self, bind: &Bind) -> Result<()> {
        let (name, prepared) = (truncate_name(&bind.portal), self.prepared(truncate_name(&bind.statement))?);
        self.show_active(&prepared.text);
        let (given, needed) = (bind.parameters.values().len(), prepared.parameters.len());
        if let Some(formats) = bind.parameter_formats.misfit(given) {
            bail!(PROTOCOL_VIOLATION, "bind message has {formats} parameter formats but {given} parameters");
        }
        if given != needed {
            let name = &bind.statement;
            bail!(
                PROTOCOL_VIOLATION,
                "bind message supplies {given} parameters, but prepared statement \"{name}\" requires {needed}"
            );
        }
        let (ends_failure, is_query) = match &lock(&prepared.command).0 {
            None | Some(Command::Query(_)) => (false, true),
            Some(command) => (command.ends_failure(), false),
        };
        if !ends_failure {
            self.check_not_failed()?;
        }
        if name.is_empty() {
            self.portals.remove("");
        }
        self.check_portal_name(name)?;
        let scope = if is_query || given > 0 { Some(self.scope()?) } else { None };
        let command = self.command_of(&prepared, scope.as_ref())?;
        let mut memory = reserve(&self.identity.budget, size_of::<Portal>() + command.bytes())?;
        let mut parameters = Vec::with_capacity(given);
        if let Some(scope) = &scope {
            for (position, (bytes, ty)) in bind.parameters.values().zip(&prepared.parameters).enumerate() {
                let value = parameter(bytes, *ty, bind.parameter_formats.is_binary(position), scope)?;
                memory.grow(value.size())?;
                parameters.push(value);
            }
        }
        let (columns, types) = match &command {
            Command::Utility(tree) => (self.utility_columns(&tree.node)?, prepared.parameters.clone()),
            Command::Query(planned) => (planned.result.clone(), Vec::new()),
            Command::Empty => (None, Vec::new()),
        };
        if let Some(columns) = &columns
            && let Some(formats) = bind.result_formats.misfit(columns.len())
        {
            let columns = columns.len();
            bail!(
                PROTOCOL_VIOLATION,
                "bind message has {formats} result formats but query has {columns} columns"
            );
        }
        let progress = match (command, &scope) {
            // A query does not see what is written after this message.
            (Command::Query(planned), Some(scope)) if !planned.writes => {
                self.begin_execution(&planned, parameters, scope)?
            }
            (command, _) => Progress::Waiting(command, parameters, types),
        };
        let mut portal = Portal::new(progress, columns, memory);
        portal.formats = bind.result_formats.clone();
        self.add_portal(name, portal);
        self.output.push(Response::BindComplete);
        Ok(())
    }

    pub(super) fn describe(&mut self, target: &Target) -> Result<()> {
        let (prepared, columns, formats) = match target {
            Target::Statement(name) => {
                let prepared = self.prepared(truncate_name(name))?;
                (Some(prepared.clone()), prepared.columns.clone(), Formats::TEXT)
            }
            Target::Portal(name) => {
                let portal = self.portals.get(truncate_name(name)).ok_or_else(|| no_portal(name))?;
                (None, portal.columns.clone(), portal.formats.clone())
            }
        };
        if columns.is_some() {
            self.check_not_failed()?;
        }
        if let Some(prepared) = prepared {
            self.output.push(Response::ParameterDescription(&prepared.parameters));
            // The schema may have changed. If the planner has failed, its error is left for Bind.
            let has_command = lock(&prepared.command).0.is_some();
            if columns.is_some() && has_command {
                let scope = self.scope()?;
                self.command_of(&prepared, Some(&scope))?;
            }
        }
        match columns {
            Some(columns) => self.output.push(Response::RowDescription(&columns, &formats)),
            None => self.output.push(Response::NoData),
        }
        Ok(())
    }

    pub(super) async fn execute(
        &mut self,
        Execute { portal: name, limit }: &Execute,
        is_last: bool,
        is_first_attempt: bool,
    ) -> Result<Option<Ending>> {
        let name = truncate_name(name);
        let mut portal = self.portals.remove(name).ok_or_else(|| no_portal(name))?;
        let started = self.start(&mut portal, is_last && is_first_attempt, false).await;
        let mut resumed = match started {
            Ok(Started::Returning) => self.resume(&mut portal, *limit).await,
            _ => Ok(None),
        };
        // Outside a transaction block, the `Sync` that follows closes the portal.
        if resumed.is_ok() && (!is_last || self.state.block == Block::Explicit) {
            resumed = portal.suspend(&self.identity).and(resumed);
        }
        self.portals.insert(name.to_owned(), portal);
        let tag = match started? {
            Started::Ends(ending) => return Ok(Some(ending)),
            Started::Empty => {
                self.output.push(Response::EmptyQuery);
                return Ok(None);
            }
            Started::Receiving(copy) => {
                self.begin_receiving(copy, Origin::Execute);
                return Ok(None);
            }
            Started::Done(tag) => Some(tag),
            Started::Returning => resumed?,
        };
        if !is_last {
            self.confirm().await?;
        }
        match tag {
            Some(tag) => self.output.complete(tag),
            None => self.output.push(Response::PortalSuspended),
        }
        if self.state.block == Block::None {
            self.state.block = Block::Implicit;
        }
        Ok(None)
    }

    pub(super) fn close_target(&mut self, target: &Target) {
        match target {
            Target::Statement(name) if name.is_empty() => self.state.unnamed = None,
            Target::Statement(name) => drop(self.state.prepared.remove(truncate_name(name))),
            Target::Portal(name) => drop(self.portals.remove(truncate_name(name))),
        }
        self.output.push(Response::CloseComplete);
    }
}

fn no_portal(name: &str) -> Error {
    error!(INVALID_CURSOR_NAME, "portal \"{name}\" does not exist")
}

fn parameter(bytes: Option<&[u8]>, ty: Type, is_binary: bool, scope: &Scope) -> Result<Value> {
    match bytes {
        None => Ok(Value::Null),
        Some(bytes) if is_binary => binary::parse(bytes, ty, scope.context()),
        Some(bytes) => text::parse(text::from_bytes(bytes)?, ty, scope.context()),
    }
}
