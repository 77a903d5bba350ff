//! Makes calls about ranges: follows redirections to the leader of a range, and retries.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::time::{Duration, Instant};

use proto::admin::v1::NodeStatusResponse;
use proto::admin::v1::admin_error_detail::Kind;
use proto::admin::v1::ranges_client::RangesClient;
use tokio::time::sleep;
use tonic::{Code, Response, Status};

use crate::admin::call::{PAUSE, detail, glance_at_leader, is_unanswered, leader, refusal};
use crate::channel::{Channel, Dialer};
use crate::failure::Failure;
use crate::tolerance::warn_of_risks;

/// The pause before the first retry. It doubles until it reaches `PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_millis(2);

/// The nodes of a cluster, with one connection to each.
pub struct Nodes<'a, Client = RangesClient<Channel>> {
    connect: fn(Channel) -> Client,
    /// What an older node would not know.
    feature: &'static str,
    endpoints: Vec<String>,
    dialer: &'a Dialer,
    clients: RefCell<HashMap<String, Client>>,
    /// Selects the endpoint. It advances when an attempt fails.
    turn: Cell<usize>,
}

impl<'a> Nodes<'a> {
    pub fn new(endpoints: Vec<String>, dialer: &'a Dialer) -> Self {
        Self::of(RangesClient::new, "ranges", endpoints, dialer)
    }
}

impl<'a, Client: Clone> Nodes<'a, Client> {
    /// Returns the nodes as another service sees them.
    pub fn of(
        connect: fn(Channel) -> Client,
        feature: &'static str,
        endpoints: Vec<String>,
        dialer: &'a Dialer,
    ) -> Self {
        Self { connect, feature, endpoints, dialer, clients: RefCell::default(), turn: Cell::new(0) }
    }

    /// Returns the status of the cluster's leader. Waits if there is none yet.
    pub async fn leader(&self) -> Result<NodeStatusResponse, Failure> {
        Ok(leader(&self.endpoints, self.dialer).await?.1)
    }

    /// Returns the same, if the leader answers right away.
    pub async fn glance_at_leader(&self) -> Option<NodeStatusResponse> {
        glance_at_leader(&self.endpoints, self.dialer).await
    }

    /// Warns if the cluster is at risk after a change.
    pub async fn warn_of_risks(&self) {
        warn_of_risks(&self.endpoints, self.dialer).await;
    }

    /// Makes a call that changes nothing, or whose outcome does not matter if it fails.
    pub async fn read<T>(
        &self,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        self.repeat(&mut None, &mut false, call).await
    }

    /// Like [`Nodes::change`], for a caller that gives its own advice after any failure.
    pub async fn insist<T>(
        &self,
        leader: &mut Option<String>,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        self.repeat(leader, &mut false, call).await
    }

    /// Makes a change that is safe to repeat. `leader` is the address to try first, and afterwards that of the node
    /// which made the change.
    pub async fn change<T>(
        &self,
        leader: &mut Option<String>,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let mut unanswered = false;
        match self.repeat(leader, &mut unanswered, call).await {
            Err(failure) if unanswered => Err(Failure::Unknown(format!(
                "the change may have been made or may still be: check `kvctl ranges` ({failure})"
            ))),
            result => result,
        }
    }

    /// Repeats a call until it succeeds, is refused for good, or the timeout expires. Sets `unanswered` if an attempt
    /// may have been executed.
    async fn repeat<T>(
        &self,
        leader: &mut Option<String>,
        unanswered: &mut bool,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let (begun, mut pause) = (Instant::now(), FIRST_PAUSE);
        loop {
            let turn = self.turn.get();
            let address = leader.take().map_or_else(|| self.endpoint(turn), Ok)?;
            let status = match call(self.client(&address)?).await {
                Ok(answer) => {
                    *leader = Some(address);
                    return Ok(answer.into_inner());
                }
                Err(status) => status,
            };
            match (detail(&status).and_then(|detail| detail.kind), status.code()) {
                (Some(Kind::NotLeader(other)), _) if !other.leader_address.is_empty() => {
                    *leader = Some(other.leader_address);
                }
                // A new cluster takes a moment to find out that all its members know ranges.
                (Some(Kind::NotLeader(_) | Kind::NotNow(_)), _) | (Some(_), Code::Unimplemented) => {
                    self.turn.set(turn + 1);
                }
                (None, _) if is_unanswered(&status) => {
                    *unanswered = true;
                    self.turn.set(turn + 1);
                }
                (None, Code::Unimplemented) => {
                    let message =
                        format!("{address} does not know {}: upgrade all members first", self.feature);
                    return Err(Failure::Refused(message));
                }
                _ => return Err(refusal(status)),
            }
            let timeout = self.dialer.timeout;
            if begun.elapsed() + pause >= timeout {
                return Err(match refusal(status) {
                    Failure::Unavailable(why) => {
                        Failure::Unavailable(format!("gave up after {timeout:?}: {address}: {why}"))
                    }
                    other => other,
                });
            }
            sleep(pause).await;
            pause = PAUSE.min(2 * pause);
        }
    }

    fn endpoint(&self, turn: usize) -> Result<String, Failure> {
        let endpoint = turn.checked_rem(self.endpoints.len()).map(|at| self.endpoints[at].clone());
        endpoint.ok_or_else(|| Failure::Usage("--admin-endpoint is empty".to_owned()))
    }

    fn client(&self, address: &str) -> Result<Client, Failure> {
        let mut clients = self.clients.borrow_mut();
        if let Some(client) = clients.get(address) {
            return Ok(client.clone());
        }
        let client = (self.connect)(self.dialer.channel(address)?);
        clients.insert(address.to_owned(), client.clone());
        Ok(client)
    }
}
