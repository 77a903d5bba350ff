//! The `EtcdData` service.

use access::Need;
use keys::Timestamp;
use proto::admin::v1::etcd_data_server::EtcdData;
use proto::admin::v1::import_etcd_request::{Begin, Step};
use proto::admin::v1::{self as pb, Verb};
use proto::backup::v1::Row;
use recovery::etcd::Item;
use recovery_disk::etcd;
use store::command::etcd::{Command, Error, Import, Revision};
use store::command::request::{self, Limits, RequestError};
use store::range::etcd::Failure;
use tokio::task::spawn_blocking;
use tonic::{Request, Response, Status};

use super::{errors, stopping};
use crate::errors::not_admitted;
use crate::guard::Call;
use crate::store_loop::{EtcdReader, Handle, RequestSender};
use crate::transport::AddressBook;

/// Implements `kvcluster.admin.v1.EtcdData`.
#[derive(Clone)]
pub(crate) struct EtcdDataService {
    pub(crate) handle: Handle,
    pub(crate) requests: RequestSender,
    pub(crate) book: AddressBook,
    pub(crate) limits: Limits,
}

/// Checks that the caller has a right on all etcd keys. The right to administer does not open them.
fn require(call: &Call, verb: Verb) -> Result<(), Status> {
    call.check_needs(call.caller(), |check| check(Need::Range(verb, &[], &[]))).map_err(not_admitted)
}

fn message<T>(mut request: Request<T>, verb: Verb) -> Result<T, Status> {
    require(&Call::of(request.extensions_mut())?, verb).map(|()| request.into_inner())
}

/// Returns the steps that add some rows.
fn steps(rows: Vec<Row>) -> Result<Vec<Import>, Status> {
    let (mut leases, mut keys) = (Vec::new(), Vec::new());
    for row in rows {
        match Item::read(&row.key, row.value) {
            Some(Item::Lease(id, lease)) => leases.push((id, lease.ttl)),
            Some(Item::Key(key, Some(value))) => keys.push(etcd::key_value(key, value)),
            _ => return Err(errors::invalid("a row is neither a lease nor a key with a value")),
        }
    }
    let leases = (!leases.is_empty()).then_some(Import::Leases(leases));
    Ok(leases.into_iter().chain([Import::Keys(keys)]).collect())
}

impl EtcdDataService {
    fn failed(&self, error: &RequestError) -> Status {
        errors::of_request(error, |node| self.book.peer(node))
    }

    /// Returns a reader with everything that was committed before this call.
    async fn reader(&self) -> Result<EtcdReader, Status> {
        self.requests.call(request::Request::CatchUp).await.map_err(|error| self.failed(&error))?;
        self.handle.etcd_reader().await.map_err(|error| self.failed(&error))
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&EtcdReader) -> Result<T, Failure> + Send + 'static,
    ) -> Result<Response<T>, Status> {
        let reader = self.reader().await?;
        // The thread of this task carries heartbeats, and must not wait for a disk.
        match spawn_blocking(move || read(&reader)).await.map_err(|_| stopping())? {
            Ok(read) => Ok(Response::new(read)),
            Err(Failure::Refused(error @ (Error::Compacted | Error::Importing))) => {
                Err(Status::out_of_range(error.to_string()))
            }
            Err(Failure::Refused(error)) => Err(errors::invalid(error.to_string())),
            Err(Failure::Fatal(error)) => {
                self.handle.fail(error.into());
                Err(stopping())
            }
        }
    }

    /// Refuses an export that would exceed a limit half-way.
    fn check(&self, begin: &Begin) -> Result<(), Status> {
        let sizes = [
            ("the length of its longest key", begin.longest_key, self.limits.key_bytes),
            ("the number of its leases", begin.leases, self.limits.leases),
        ];
        match sizes.into_iter().find(|(_, size, limit)| *size > *limit as u64) {
            Some((what, size, limit)) => Err(errors::impossible(format!(
                "nothing was imported: {what} is {size}, and the limit of this cluster is {limit}"
            ))),
            None => Ok(()),
        }
    }

    async fn import(&self, id: u64, step: Import) -> Result<Revision, Status> {
        let request = request::Request::Etcd(Box::new(Command::Import(id, step)));
        match self.requests.call(request).await.map_err(|error| self.failed(&error))? {
            request::Response::Etcd(outcome) => outcome.map(|response| response.revision).map_err(|error| match error {
                Error::Importing => errors::impossible(
                    "another export is being imported: repeat that import, or end it with `kvctl import --etcd --abandon`",
                ),
                _ => errors::impossible(error.to_string()),
            }),
            _ => Err(Status::internal("the store returned the wrong kind of answer")),
        }
    }
}

#[tonic::async_trait]
impl EtcdData for EtcdDataService {
    async fn describe_etcd(
        &self,
        mut request: Request<pb::DescribeEtcdRequest>,
    ) -> Result<Response<pb::DescribeEtcdResponse>, Status> {
        let (call, timestamp) = (Call::of(request.extensions_mut())?, Timestamp(request.get_ref().timestamp));
        let described = self.read(move |reader| Ok(etcd::describe(reader, timestamp)?)).await?;
        // The backups of a cluster that does not use the keyspace need no further right.
        if described.get_ref().revision > 0 {
            require(&call, Verb::EtcdRead)?;
        }
        Ok(described)
    }

    async fn scan_etcd(
        &self,
        request: Request<pb::ScanEtcdRequest>,
    ) -> Result<Response<pb::EtcdPage>, Status> {
        let pb::ScanEtcdRequest { revision, start } = message(request, Verb::EtcdRead)?;
        self.read(move |reader| etcd::scan(reader, revision, start)).await
    }

    async fn read_etcd_changes(
        &self,
        request: Request<pb::ReadEtcdChangesRequest>,
    ) -> Result<Response<pb::ReadEtcdChangesResponse>, Status> {
        let pb::ReadEtcdChangesRequest { after, until } = message(request, Verb::EtcdRead)?;
        if after > until {
            return Err(errors::invalid("after is above until"));
        }
        self.read(move |reader| etcd::changes(reader, after, until)).await
    }

    async fn import_etcd(
        &self,
        request: Request<pb::ImportEtcdRequest>,
    ) -> Result<Response<pb::ImportEtcdResponse>, Status> {
        let pb::ImportEtcdRequest { id, step } = message(request, Verb::EtcdWrite)?;
        let (id, steps) = match step.ok_or_else(|| errors::invalid("step is missing"))? {
            Step::Begin(begin) => self.check(&begin).map(|()| (id, vec![Import::Begin(begin.revision)]))?,
            Step::Rows(rows) => (id, steps(rows.rows)?),
            Step::End(_) => (id, vec![Import::End]),
            Step::Abandon(_) => (self.reader().await?.revisions().import.unwrap_or(id), vec![Import::End]),
        };
        let mut revision = 0;
        for step in steps {
            revision = self.import(id, step).await?;
        }
        Ok(Response::new(pb::ImportEtcdResponse { revision }))
    }
}
