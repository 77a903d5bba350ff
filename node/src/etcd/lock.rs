//! etcd's Lock service.

use etcd_proto::etcdserverpb::DeleteRangeRequest;
use etcd_proto::v3lockpb::lock_server::Lock;
use etcd_proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse};
use tonic::{Request, Response, Status};

use super::Etcd;
use super::lock_queue::{Queue, as_in_recipe, lease_or_new};

/// Clients compare this text.
const EXPIRED: &str = "mutex: session is expired";

#[tonic::async_trait]
impl Lock for Etcd {
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let (mut client, LockRequest { name, lease }) = self.client(request)?;
        let lease = lease_or_new(&mut client, lease).await?;
        let waiter = Queue::new(&name).join(&client, lease, None).await?;
        let key = waiter.entry.key.clone();
        Ok(Response::new(LockResponse { header: waiter.wait(EXPIRED).await?, key }))
    }

    async fn unlock(&self, request: Request<UnlockRequest>) -> Result<Response<UnlockResponse>, Status> {
        let (mut client, UnlockRequest { key }) = self.client(request)?;
        let deleted = client.delete_range(DeleteRangeRequest { key, ..DeleteRangeRequest::default() }).await;
        Ok(Response::new(UnlockResponse { header: deleted.map_err(as_in_recipe)?.header }))
    }
}
