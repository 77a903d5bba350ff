//! One node of a restore or a recovery. It closes its ports for a moment whenever it is halted, opened or released.

use std::time::{Duration, Instant};

use admin_client::{Channel, Dialer, Kind, Node};
use backup::Time;
use proto::admin::v1::founding_client::FoundingClient;
use proto::admin::v1::{HaltRequest, NodeStatusResponse, ReleaseRequest, SurveyRequest, SurveyResponse};
use tonic::{Response, Status};

use crate::failure::Failure;
use crate::retry::while_unavailable;

/// How long a node may take to start again, at least.
const RESTART: Duration = Duration::from_secs(60);
/// The limit for a survey, and for the changes of doubtful transactions.
const MESSAGE_BYTES: usize = 1 << 30;

pub struct RecoveryNode {
    pub endpoint: String,
    /// Its status when it was last asked.
    pub status: NodeStatusResponse,
    status_at: Instant,
    pub(super) timeout: Duration,
    admin: Node,
    founding: FoundingClient<Channel>,
}

impl RecoveryNode {
    pub async fn reach(endpoint: &str, dialer: &Dialer) -> Result<Self, Failure> {
        let (admin, status) = Node::reach(endpoint, dialer).await?;
        let founding = FoundingClient::new(dialer.channel_without_timeout(endpoint)?)
            .max_decoding_message_size(MESSAGE_BYTES);
        Ok(Self {
            endpoint: endpoint.to_owned(),
            status,
            status_at: Instant::now(),
            timeout: dialer.timeout.max(RESTART),
            admin,
            founding,
        })
    }

    pub(super) async fn refresh(&mut self) -> Result<(), Failure> {
        self.status = self.admin.status().await?;
        self.status_at = Instant::now();
        Ok(())
    }

    /// Returns what its clock shows by now, if it reports one.
    pub(super) fn wall_time(&self) -> Option<Time> {
        let passed = self.status_at.elapsed().as_millis() as u64;
        Some(Time(self.status.clock_millis?.saturating_add(passed)))
    }

    /// Repeats a call while the node does not answer.
    pub async fn call<T>(
        &self,
        call: impl AsyncFn(FoundingClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        let endpoint = &self.endpoint;
        let failed = |status: Status| {
            let error = admin_client::Error::from(status);
            // A node fails calls in these ways while it restarts.
            let is_restarting = matches!(error.kind, Kind::NotNow | Kind::Internal);
            if is_restarting {
                return Failure::Unavailable(format!("{endpoint}: {error}"));
            }
            match error.into() {
                Failure::Unavailable(why) => Failure::Unavailable(format!("{endpoint}: {why}")),
                Failure::Refused(why) => Failure::Refused(format!("{endpoint}: {why}")),
                other => other,
            }
        };
        while_unavailable(self.timeout, async || {
            call(self.founding.clone()).await.map(Response::into_inner).map_err(failed)
        })
        .await
    }

    pub async fn survey(&self) -> Result<SurveyResponse, Failure> {
        self.call(async |mut node| node.survey(SurveyRequest {}).await).await
    }

    pub async fn halt(&mut self) -> Result<(), Failure> {
        let request =
            HaltRequest { disk_id: self.status.disk_id.clone(), cluster_id: self.status.cluster_id.clone() };
        self.call(async |mut node| node.halt(request.clone()).await).await?;
        self.wait_until_halted(true).await
    }

    pub async fn release(&mut self) -> Result<(), Failure> {
        let request = ReleaseRequest { cluster_id: self.status.founds.clone() };
        self.call(async |mut node| node.release(request.clone()).await).await?;
        self.wait_until_halted(false).await
    }

    async fn wait_until_halted(&mut self, is_wanted: bool) -> Result<(), Failure> {
        while_unavailable(self.timeout, async || {
            self.refresh().await?;
            let why = || format!("{} has not started again: {}", self.endpoint, self.status.not_ready_reason);
            if self.is_halted() == is_wanted { Ok(()) } else { Err(Failure::Unavailable(why())) }
        })
        .await
    }
}
