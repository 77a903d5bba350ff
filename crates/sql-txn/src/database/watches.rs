//! Keys that serve only as messages: a watch delivers each of their versions, so nobody needs their present values.

use futures_util::stream::BoxStream;
use futures_util::{StreamExt, stream};
use sql_types::Result;

use super::Database;
use crate::{Event, Span, Write};

/// The pause before a watch is opened again, as a fraction of [`Limits::silence`](crate::Limits::silence).
const PAUSE: u32 = 25;
/// The most keys that one write deletes.
const DELETED_AT_ONCE: usize = 500;

impl Database {
    /// Returns a timestamp that no earlier commit exceeds, and that all later ones do.
    pub async fn now(&self) -> Result<u64> {
        Ok(self.catalogs().probe().await?.timestamp)
    }

    /// Streams the changes to the keys with a prefix above a timestamp, each once and in the order of commits, through
    /// any outage. While there are none, it has empty items now and then. It ends only if it has fallen too far behind.
    pub fn follow(&self, prefix: &[u8], after: u64) -> BoxStream<'_, Vec<Event>> {
        let span = Span::prefix(prefix.to_vec());
        let start = (self.store().watch(span.clone(), after), span, after);
        let next = stream::unfold(start, move |(mut watch, span, after)| async move {
            loop {
                match watch.next().await {
                    Some(Ok((events, until))) => return Some((events, (watch, span, until.max(after)))),
                    Some(Err(error)) if error.state.is_conflict() => return None,
                    Some(Err(_)) | None => self.sleep(self.limits().silence / PAUSE).await,
                }
                watch = self.store().watch(span.clone(), after);
            }
        });
        next.boxed()
    }

    /// Deletes the keys with a prefix. Watches that are behind still get their versions.
    pub async fn delete_messages(&self, prefix: &'static [u8]) -> Result<()> {
        let mut rest = Some(Span::prefix(prefix));
        while let Some(span) = rest {
            let page = self.store().scan_keys(span, DELETED_AT_ONCE.min(self.limits().operations)).await?;
            if !page.rows.is_empty() {
                let changes = page.rows.into_iter().map(|(key, _)| (key, None)).collect();
                self.store().write(Write { changes, ..Write::default() }).await?;
            }
            rest = page.rest;
        }
        Ok(())
    }
}
