//! The task of a link. It opens the stream when there is something to send, reads the responses, and ends attempts that
//! time out.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{BatchResponse, ErrorDetail};
use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use super::shared::{Over, Shared};
use super::{Cluster, MESSAGE_BYTES, introduced};
use crate::backoff::Backoff;
use crate::error::{status_detail, status_message};
use crate::token::authorization;

/// The precision of attempt timeouts.
pub(super) const TICK: Duration = Duration::from_millis(20);
/// After this many ticks without a response, the clock stops if there are no unanswered requests.
const QUIET: u32 = 50;
/// How often the file of a token is read.
const TOKEN_PERIOD: Duration = Duration::from_secs(1);

/// Closes the link when its task ends, for whatever reason.
pub(super) struct Closing(pub Arc<Shared>);

impl Drop for Closing {
    fn drop(&mut self) {
        self.0.close();
    }
}

pub(super) async fn run(
    link: Closing,
    channel: Channel,
    cluster: Cluster,
    token_file: Option<PathBuf>,
    backoff: Backoff,
) {
    let Closing(shared) = &link;
    let mut clock = tokio::time::interval(TICK);
    clock.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut replaced = JoinSet::new();
    loop {
        shared.demand.notified().await;
        let over = loop {
            match stream(shared, &channel, &cluster, token_file.as_deref(), &mut clock).await {
                Ok(responses) => {
                    while replaced.try_join_next().is_some() {}
                    replaced.spawn(finish(shared.clone(), responses));
                }
                Err(over) => break over,
            }
        };
        tracing::debug!(address = shared.address, message = over.message, "the stream has ended");
        shared.broken(over, Instant::now(), backoff);
    }
}

/// Delivers the remaining answers of a stream that was replaced. If it breaks, its attempts time out.
async fn finish(shared: Arc<Shared>, mut responses: Streaming<BatchResponse>) {
    while let Ok(Some(response)) = responses.message().await {
        shared.deliver(response);
    }
}

/// Returns when the file has another token than `used`.
async fn renewed(used: Option<(&Path, AsciiMetadataValue)>) {
    let Some((file, used)) = used else { return std::future::pending().await };
    while !authorization(file).is_ok_and(|token| token != used) {
        tokio::time::sleep(TOKEN_PERIOD).await;
    }
}

/// Runs one stream until it ends, and returns the reason as an error. A stream ends with its token, so if there is a
/// new token before that, this returns the responses that are still to come.
async fn stream(
    shared: &Arc<Shared>,
    channel: &Channel,
    cluster: &Cluster,
    token_file: Option<&Path>,
    clock: &mut Interval,
) -> Result<Streaming<BatchResponse>, Over> {
    let token = token_file.map(authorization).transpose().map_err(|error| error.to_string())?;
    let mut kv = KvClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES);
    let requests = introduced(shared.outbound(), cluster, token.clone());
    let (opening, renewal) = (kv.batch(requests), renewed(token_file.zip(token)));
    tokio::pin!(opening, renewal);
    let mut responses = loop {
        tokio::select! {
            biased;
            opened = &mut opening => match opened {
                Ok(responses) => break responses.into_inner(),
                Err(status) => return Err(not_opened(&status)),
            },
            _ = clock.tick() => shared.sweep(Instant::now()),
        }
    };
    shared.opened();
    let mut quiet = 0;
    loop {
        tokio::select! {
            biased;
            () = &mut renewal => return Ok(responses),
            response = responses.message() => match response {
                Ok(Some(response)) => {
                    quiet = 0;
                    shared.deliver(response);
                }
                Ok(None) => return Err("the node has closed the connection".to_owned().into()),
                Err(status) => return Err(status_message(&status).into()),
            },
            _ = clock.tick(), if quiet < QUIET => {
                quiet += 1;
                shared.sweep(Instant::now());
                if quiet == QUIET && !shared.park() {
                    quiet = 0;
                }
            }
            () = shared.demand.notified(), if quiet == QUIET => quiet = 0,
        }
    }
}

/// Explains why a stream was not opened. A node that belongs to another cluster, or that does not admit this client, has
/// executed nothing.
fn not_opened(status: &Status) -> Over {
    let ErrorDetail { kind, denied, .. } =
        status_detail(status, "kvcluster.v1.ErrorDetail").unwrap_or_default();
    let refused = denied.is_some() || matches!(kind, Some(Kind::WrongCluster(_) | Kind::NoLeader(_)));
    Over { message: status_message(status), refused, denied: denied.is_some() }
}
