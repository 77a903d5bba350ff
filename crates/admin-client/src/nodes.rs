//! Sends each call to whichever node can serve it: follows redirections to the leader of a range, and retries.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;

use proto::admin::v1::NodeStatusResponse;
use proto::admin::v1::ranges_client::RangesClient;
use tonic::{Response, Status};

use crate::dialer::{Channel, Dialer};
use crate::error::{Error, Kind};
use crate::leader::{leader, leader_status_if_prompt};
use crate::retry::retry;

/// One service of all nodes of a cluster, with one connection to each node.
pub struct Nodes<'a, Client = RangesClient<Channel>> {
    /// The addresses of the nodes that are asked first.
    pub endpoints: Vec<String>,
    /// Opens the connections. Its timeout covers all attempts of a call.
    pub dialer: &'a Dialer,
    connect: fn(Channel) -> Client,
    clients: RefCell<HashMap<String, Client>>,
    /// Selects the endpoint. It advances when an attempt fails.
    turn: Cell<usize>,
}

impl<'a> Nodes<'a> {
    /// Returns the service for ranges.
    #[must_use]
    pub fn new(endpoints: Vec<String>, dialer: &'a Dialer) -> Self {
        Self::of(RangesClient::new, endpoints, dialer)
    }
}

impl<'a, Client: Clone> Nodes<'a, Client> {
    /// Returns the service whose client `connect` makes.
    pub fn of(connect: fn(Channel) -> Client, endpoints: Vec<String>, dialer: &'a Dialer) -> Self {
        Self { endpoints, dialer, connect, clients: RefCell::default(), turn: Cell::new(0) }
    }

    /// Returns the status of the cluster's leader. Waits if there is none yet.
    ///
    /// # Errors
    /// See [`leader`].
    pub async fn leader(&self) -> Result<NodeStatusResponse, Error> {
        Ok(leader(&self.endpoints, self.dialer).await?.1)
    }

    /// Returns the status of the cluster's leader, if there is one and it responds promptly.
    pub async fn leader_status_if_prompt(&self) -> Option<NodeStatusResponse> {
        leader_status_if_prompt(&self.endpoints, self.dialer).await
    }

    /// Makes a call that changes nothing, or whose outcome does not matter if it fails.
    ///
    /// # Errors
    /// The call was refused for good, or the timeout has expired.
    pub async fn read<T>(
        &self,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.change(&mut None, call).await.map_err(|error| Error { outcome_unknown: false, ..error })
    }

    /// Makes a change that is safe to repeat. `leader` is the address to try first, and afterwards the address of the
    /// node that made the change.
    ///
    /// # Errors
    /// The call was refused for good, or the timeout has expired. Check [`Error::outcome_unknown`].
    pub async fn change<T>(
        &self,
        leader: &mut Option<String>,
        call: impl AsyncFn(Client) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        let mut outcome_unknown = false;
        let attempt = async || {
            let turn = self.turn.get();
            let address = leader.take().map_or_else(|| self.endpoint(turn), Ok)?;
            let error = match call(self.client(&address)?).await {
                Ok(response) => {
                    *leader = Some(address);
                    return Ok(response.into_inner());
                }
                Err(status) => Error::from(status).at(&address),
            };
            outcome_unknown |= error.kind == Kind::NoResponse;
            match &error.kind {
                Kind::NotLeader { leader_address } if !leader_address.is_empty() => {
                    *leader = Some(leader_address.clone());
                }
                _ => self.turn.set(turn + 1),
            }
            Err(error)
        };
        let is_transient =
            |error: &Error| error.is_unavailable() || matches!(error.kind, Kind::NotNow | Kind::NeedsUpgrade);
        let result = retry(self.dialer.timeout, is_transient, attempt).await;
        result.map_err(|error| Error { outcome_unknown, ..error.after(self.dialer.timeout) })
    }

    fn endpoint(&self, turn: usize) -> Result<String, Error> {
        let endpoint = turn.checked_rem(self.endpoints.len()).map(|at| self.endpoints[at].clone());
        endpoint.ok_or_else(Error::no_endpoints)
    }

    fn client(&self, address: &str) -> Result<Client, Error> {
        let mut clients = self.clients.borrow_mut();
        if let Some(client) = clients.get(address) {
            return Ok(client.clone());
        }
        let client = (self.connect)(self.dialer.channel(address)?);
        clients.insert(address.to_owned(), client.clone());
        Ok(client)
    }
}
