//! Row locks, for `kv-sql`: the leader of a range grants them in its memory, and a commit tests that they are still held.

use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{
    LockRowsRequest, LockRowsResponse, RenewLocksRequest, RenewLocksResponse, UnlockRowsRequest,
    UnlockRowsResponse,
};

use crate::call::mismatch;
use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Locks the first keys of a request, as far as one range can without waiting for any but the first.
    ///
    /// # Errors
    /// Returns [`Error::LockedBy`] if a staged commit has a lock in the way. See [`Error`] for other errors. After any
    /// error, some of the locks may have been taken, and the call can be repeated.
    pub async fn lock_rows(&self, request: LockRowsRequest) -> Result<LockRowsResponse, Error> {
        match self.about_locks(Request::LockRows(request)).await? {
            Response::LockRows(locked) => Ok(locked),
            other => Err(mismatch(&other)),
        }
    }

    /// Keeps the first locks of a request from expiring, as far as they lie in one range.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn renew_locks(&self, request: RenewLocksRequest) -> Result<RenewLocksResponse, Error> {
        match self.about_locks(Request::RenewLocks(request)).await? {
            Response::RenewLocks(renewed) => Ok(renewed),
            other => Err(mismatch(&other)),
        }
    }

    /// Ends locks of a session in the range of a key.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn unlock_rows(&self, request: UnlockRowsRequest) -> Result<UnlockRowsResponse, Error> {
        match self.about_locks(Request::UnlockRows(request)).await? {
            Response::UnlockRows(unlocked) => Ok(unlocked),
            other => Err(mismatch(&other)),
        }
    }
}
