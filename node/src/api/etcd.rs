//! Dispatches a command of etcd's API. The store of this node gets the command as it is. Only a command that is forwarded
//! to another node is encoded inside a native request.

use std::sync::Arc;

use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::{BatchResult, ErrorDetail};
use raft::NodeId;
use store::command::etcd::Command;
use store::command::request::{Request, RequestError, Response};

use super::dispatch::Dispatch;
use crate::etcd::wire::{Asked, Outcome};

impl<F: FnOnce(Result<Outcome, ErrorDetail>) + Send + 'static> Dispatch<F> {
    /// Sends the command to another node, or else to the store of this one. `command` is the converted form of `asked`.
    pub(super) fn go_etcd(self, other: Option<NodeId>, asked: Arc<Asked>, command: &Command) {
        if other.is_some() {
            return self.into_native().go(other, ProtoRequest::Etcd(asked.pack()));
        }
        let (executor, request) = (self.executor.clone(), Request::Etcd(Box::new(command.clone())));
        executor.0.requests.send_by(self.by, self.range, request, move |response| match response {
            Ok(Response::Etcd(result)) => (self.then)(Ok(Outcome::of(*result))),
            Err(RequestError::NotLeader { .. }) => {
                self.into_native().served(Some(ProtoRequest::Etcd(asked.pack())), response);
            }
            _ => self.into_native().served(None, response),
        });
    }

    /// Continues as a native request, whose result has to be decoded.
    fn into_native(self) -> Dispatch<impl FnOnce(BatchResult) + Send + 'static> {
        let Self {
            executor,
            id,
            method,
            begun,
            deadline_millis,
            caller,
            by,
            checked_by,
            range,
            redirects,
            then,
        } = self;
        let then = move |result| then(Outcome::unpack(result));
        Dispatch {
            executor,
            id,
            method,
            begun,
            deadline_millis,
            caller,
            by,
            checked_by,
            range,
            redirects,
            then,
        }
    }
}
