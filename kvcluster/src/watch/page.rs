//! Reads the changes between two timestamps page by page, in the order of keys. That is what a backup needs.

use bytes::Bytes;
use proto::v1::ChangesRequest;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;

use super::Event;
use crate::call::mismatch;
use crate::client::Client;
use crate::error::Error;
use crate::query::ReadFrom;

/// How long a node waits for a lock to be resolved before it returns a page without progress, in milliseconds.
const WAIT_MILLIS: u32 = 200;

/// The response of [`Client::changes`]. It may end before the last key, before the last timestamp, or both.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ChangesPage {
    /// All changes to its keys up to `closed`, ordered by version and then by key.
    pub events: Vec<Event>,
    /// To go on with these keys, use this as `after`.
    pub closed: u64,
    /// Present if the page leaves out the keys from here on.
    pub resume: Option<Bytes>,
}

impl Client {
    /// Reads one page of the changes above `after` and up to `until`, to the keys from `start` (inclusive) to `end`
    /// (exclusive; empty for no upper bound). [`Client::watch`] is easier to use.
    ///
    /// # Errors
    /// Returns [`Error::TooOld`] if some of them may be gone. See [`Error`] for other errors.
    pub async fn changes(
        &self,
        start: impl Into<Bytes>,
        end: impl Into<Bytes>,
        after: u64,
        until: u64,
    ) -> Result<ChangesPage, Error> {
        let (start, end, until) = (start.into(), end.into(), Some(until));
        let request =
            ChangesRequest { start, end, after, until, wait_millis: WAIT_MILLIS, ..Default::default() };
        match self.core.repeatable(Request::Changes(request), ReadFrom::Leader, self.deadline()).await? {
            Response::Changes(page) => Ok(ChangesPage {
                events: page.events.into_iter().map(Event::from_proto).collect(),
                closed: page.closed,
                resume: page.resume,
            }),
            other => Err(mismatch(&other)),
        }
    }
}
