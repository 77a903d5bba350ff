//! The `Bookmarks` service.

use keys::Timestamp;
use proto::admin::v1 as pb;
use proto::admin::v1::bookmarks_server::Bookmarks;
use store::command::bookmark::Bookmark;
use store::command::request::{self, RequestError};
use tonic::{Request, Response, Status};

use super::errors;
use crate::guard::Call;
use crate::store_loop::{Handle, RequestSender};
use crate::transport::AddressBook;

/// Implements `kvcluster.admin.v1.Bookmarks`.
#[derive(Clone)]
pub struct BookmarksService {
    /// The store.
    pub handle: Handle,
    /// Sends requests to the store.
    pub requests: RequestSender,
    /// The addresses of the nodes.
    pub book: AddressBook,
}

impl BookmarksService {
    async fn call(&self, request: request::Request) -> Result<request::Response, Status> {
        self.requests.call(request).await.map_err(|error| match error {
            RequestError::BookmarkChanged => Status::aborted(error.to_string()),
            RequestError::TooOld { .. } => Status::out_of_range(error.to_string()),
            RequestError::InTheFuture { .. } => errors::invalid(error.to_string()),
            _ => errors::of_request(&error, |node| self.book.peer(node)),
        })
    }
}

#[tonic::async_trait]
impl Bookmarks for BookmarksService {
    async fn set_bookmark(
        &self,
        request: Request<pb::SetBookmarkRequest>,
    ) -> Result<Response<pb::SetBookmarkResponse>, Status> {
        let pb::SetBookmarkRequest { name, replaces, timestamp, content, covers_etcd } =
            Call::message(request)?;
        if name.is_empty() {
            return Err(errors::invalid("name is empty"));
        }
        if !covers_etcd && self.handle.applied.etcd().revisions.has_history() {
            return Err(errors::impossible(
                "this backup would leave out the etcd keyspace: use a newer kvctl",
            ));
        }
        let bookmark = Box::new(Bookmark { name: name.into(), timestamp: Timestamp(timestamp), content });
        let replaces = Some(replaces).filter(|id| *id > 0);
        match self.call(request::Request::SetBookmark { replaces, bookmark }).await? {
            request::Response::Hold { id } => Ok(Response::new(pb::SetBookmarkResponse { id })),
            _ => Err(Status::internal("the store returned the wrong kind of answer")),
        }
    }

    async fn remove_bookmark(
        &self,
        request: Request<pb::RemoveBookmarkRequest>,
    ) -> Result<Response<pb::RemoveBookmarkResponse>, Status> {
        self.call(request::Request::ReleaseHold { id: Call::message(request)?.id }).await?;
        Ok(Response::new(pb::RemoveBookmarkResponse {}))
    }
}

pub(super) fn describe((id, bookmark): (&u64, &Bookmark)) -> pb::Bookmark {
    pb::Bookmark {
        name: String::from_utf8_lossy(&bookmark.name).into_owned(),
        id: *id,
        timestamp: bookmark.timestamp.0,
        content: bookmark.content.clone(),
    }
}
