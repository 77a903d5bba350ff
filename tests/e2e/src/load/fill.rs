//! Fills a cluster with data, so that a new member has something to copy.

use futures_util::{StreamExt, TryStreamExt, stream};
use kvcluster::{Client, Error};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

/// Concurrent writes.
const AT_ONCE: usize = 8;

/// Writes `values` incompressible values of `bytes` bytes, each to its own key.
///
/// # Errors
/// Fails if the cluster cannot be reached or refuses a write.
pub async fn fill(endpoints: Vec<String>, prefix: &str, values: u64, bytes: usize) -> Result<(), Error> {
    let client = Client::connect(endpoints).await?;
    let writes = stream::iter(0..values).map(|number| {
        let mut value = vec![0; bytes];
        StdRng::seed_from_u64(number).fill_bytes(&mut value);
        client.put(format!("{prefix}{number}"), value)
    });
    writes.buffer_unordered(AT_ONCE).try_for_each(async |_| Ok(())).await
}
