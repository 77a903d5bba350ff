//! The functions on sequences, and the values that a session remembers for them.

use futures_util::future::BoxFuture;
use imbl::OrdMap;
use sql_catalog::{Catalog, ColumnDefault, Object, Privileges, Sequence};
use sql_exec::Sequences;
use sql_functions::SequenceCall;
use sql_txn::{CachedValues, Transaction};
use sql_types::{Error, Oid, Result, Value, bail, error};

/// What `currval` and `lastval` return. A rollback does not change it.
#[derive(Clone, Default)]
pub(crate) struct SequenceValues {
    current: OrdMap<Oid, i64>,
    last: Option<Oid>,
    cached: CachedValues,
    /// Whether the running statement may change only temporary objects.
    pub is_read_only: bool,
    /// The role of the running statement.
    pub role: Oid,
}

impl SequenceValues {
    fn check_privilege(&self, function: SequenceCall, sequence: &Sequence, catalog: &Catalog) -> Result<()> {
        // An identity column takes no privileges beyond those for its table.
        let is_own_identity = |(table, column)| {
            let default = catalog.table(table).ok().and_then(|table| table.column(column)?.default.as_ref());
            matches!(default, Some(ColumnDefault::Identity(_, id)) if *id == sequence.id)
                && catalog.allows(self.role, table, Privileges::INSERT | Privileges::UPDATE)
        };
        let any_of = match function {
            SequenceCall::Nextval if sequence.owner.is_some_and(is_own_identity) => return Ok(()),
            SequenceCall::Nextval => Privileges::USAGE | Privileges::UPDATE,
            SequenceCall::Currval | SequenceCall::Lastval => Privileges::USAGE | Privileges::SELECT,
            SequenceCall::Setval => Privileges::UPDATE,
        };
        catalog.require(self.role, sequence.id, any_of)
    }

    async fn run(
        &mut self,
        function: SequenceCall,
        arguments: &[Value],
        transaction: &mut Transaction,
    ) -> Result<i64> {
        let catalog = transaction.catalog();
        let Some(id) = arguments.first() else {
            let last = self.last.and_then(|id| catalog.sequence(id).ok());
            last.map(|sequence| self.check_privilege(function, sequence, catalog)).transpose()?;
            let last = last.and_then(|sequence| self.current.get(&sequence.id));
            let undefined =
                || error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "lastval is not yet defined in this session");
            return last.copied().ok_or_else(undefined);
        };
        let id = Oid::try_from(id.as_int()?).map_err(Error::internal)?;
        let sequence = match catalog.object(id) {
            Some(Object::Sequence(sequence)) => sequence,
            _ => bail!(WRONG_OBJECT_TYPE, "relation with OID {id} is not a sequence"),
        };
        self.check_privilege(function, sequence, catalog)?;
        let name = match function {
            SequenceCall::Nextval => "nextval",
            SequenceCall::Setval => "setval",
            SequenceCall::Currval | SequenceCall::Lastval => {
                return self.current.get(&id).copied().ok_or_else(|| {
                    let name = &sequence.name;
                    error!(
                        OBJECT_NOT_IN_PREREQUISITE_STATE,
                        "currval of sequence \"{name}\" is not yet defined in this session"
                    )
                });
            }
        };
        if self.is_read_only && catalog.schema(sequence.schema)?.gateway.is_none() {
            bail!(READ_ONLY_SQL_TRANSACTION, "cannot execute {name}() in a read-only transaction");
        }
        let Some(value) = arguments.get(1) else {
            let value = transaction.next_value(id, &self.cached).await?;
            self.current.insert(id, value);
            self.last = Some(id);
            return Ok(value);
        };
        let (value, is_called) = (value.as_int()?, arguments.get(2).map_or(Ok(true), Value::as_bool)?);
        transaction.set_value(id, value, is_called, &self.cached).await?;
        if is_called {
            self.current.insert(id, value);
        }
        Ok(value)
    }
}

impl Sequences for SequenceValues {
    fn call<'a>(
        &'a mut self,
        function: SequenceCall,
        arguments: &'a [Value],
        transaction: &'a mut Transaction,
    ) -> BoxFuture<'a, Result<Value>> {
        Box::pin(async move { self.run(function, arguments, transaction).await.map(Value::Int) })
    }
}
