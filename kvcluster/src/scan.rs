//! Reads a range page by page.

use futures_util::Stream;
use futures_util::stream::{self, TryStreamExt};

use crate::client::Client;
use crate::error::Error;
use crate::query::{Consistency, Scan};
use crate::response::{Row, ScanResponse};

/// The pages of a range, all of which show the same state. Created by [`Client::pages`].
///
/// ```no_run
/// # async fn example(client: kvcluster::Client) -> Result<(), kvcluster::Error> {
/// let mut pages = client.pages(kvcluster::Scan::prefix("user/"));
/// while let Some(page) = pages.next().await? {
///     for row in page.rows {
///         println!("{:?}", row.key);
///     }
/// }
/// # Ok(())
/// # }
/// ```
///
/// Old versions are kept for ten minutes by default. Reading for longer fails with [`Error::TooOld`], unless
/// [`Client::hold`] keeps them.
#[derive(Clone, Debug)]
pub struct Pages {
    client: Client,
    /// The rest of the range, or `None` after the last page.
    rest: Option<Scan>,
}

impl Pages {
    pub(crate) fn new(client: Client, scan: Scan) -> Self {
        Self { client, rest: Some(scan) }
    }

    /// Returns the next page, or `None` after the last one. After an error, call this again to retry the same page.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn next(&mut self) -> Result<Option<ScanResponse>, Error> {
        let Some(scan) = &self.rest else { return Ok(None) };
        let page = self.client.scan(scan).await?;
        self.client = self.client.with_consistency(Consistency::Snapshot(page.timestamp));
        self.rest = scan.after(&page);
        Ok(Some(page))
    }

    /// Returns a stream of the rows of all pages.
    pub fn rows(self) -> impl Stream<Item = Result<Row, Error>> {
        let pages =
            stream::try_unfold(self, async |mut pages| Ok(pages.next().await?.map(|page| (page, pages))));
        pages.map_ok(|page| stream::iter(page.rows.into_iter().map(Ok))).try_flatten()
    }
}

impl Scan {
    /// Returns the rest of the range after a page, or `None` if that was the last page.
    fn after(&self, page: &ScanResponse) -> Option<Scan> {
        let resume = page.resume.clone()?;
        let mut rest = self.clone();
        if self.limit != 0 {
            rest.limit = self.limit.saturating_sub(page.rows.len() as u64);
            if rest.limit == 0 {
                return None;
            }
        }
        *if self.reverse { &mut rest.end } else { &mut rest.start } = resume;
        Some(rest)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn page(rows: usize, resume: Option<&'static str>) -> ScanResponse {
        let resume = resume.map(|key| Bytes::from_static(key.as_bytes()));
        ScanResponse { rows: vec![Row::default(); rows], resume, timestamp: 1, barrier: 0 }
    }

    #[test]
    fn rest_begins_where_the_page_ended() {
        let scan = Scan::range("a", "z").limit(5);
        assert_eq!(scan.after(&page(2, Some("m"))), Some(Scan::range("m", "z").limit(3)));
        assert_eq!(scan.after(&page(2, None)), None);
        assert_eq!(scan.after(&page(5, Some("m"))), None);
        let scan = Scan::range("a", "z").reverse();
        assert_eq!(scan.after(&page(2, Some("m"))), Some(Scan::range("a", "m").reverse()));
    }
}
