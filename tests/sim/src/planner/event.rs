//! The events of the simulation around the nodes.

use operator_plan::{Failure, NodeId, Template};
use store::command::layout::LayoutChange;
use store::store::AdminRequest;

use super::objects::{Claim, Status};
use super::regions::RegionEvent;

/// A scheduled event outside the nodes.
#[derive(Clone, Debug)]
pub enum Event {
    /// Controllers and the kubelet process the objects of a member.
    Reconcile(NodeId),
    /// The kubelets probe all pods.
    Probe,
    /// The operators read the lease, to take or renew it.
    Elect,
    /// The process of an operator starts.
    Start(usize),
    /// An operator takes its next step. Dropped if the process has ended.
    Step(Process, Step),
    /// A write arrives at the API server, even if its sender has ended.
    Write(Process, u64, Write),
    /// A call arrives at a node, even if its sender has ended.
    Call(Process, u64, Call),
    /// The user corrects a template whose pods cannot run.
    Correct,
    /// Somebody edits the StatefulSet of a member, and will repeat that this many times.
    Edit(NodeId, u32),
    /// Something happens to the regions.
    Regions(RegionEvent),
}

/// One run of an operator's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    /// The index of the operator.
    pub operator: usize,
    /// How many times the operator had been started before.
    pub start: u64,
}

/// The next step of an operator.
#[derive(Clone, Debug)]
pub enum Step {
    /// Begins a pass, unless another one has been scheduled since. The number identifies the schedule.
    Begin(u64),
    /// Requests the status of the node in a pod.
    Ask(NodeId),
    /// Plans, based on the responses that have arrived.
    Plan,
    /// Continues the pass.
    Continue,
    /// Receives the response to the call with this number. After a write, it is the version of the KvCluster.
    Response(u64, Result<u64, Failure>),
    /// Stops waiting for that answer.
    GiveUp(u64),
}

/// The uid and the version of an object.
pub type ObjectVersion = (u64, u64);

/// A write to the API server. Writes to an existing object are refused if it has changed since it was seen.
#[derive(Clone, Debug)]
pub enum Write {
    /// Updates the status. `None` overwrites any version.
    Status(Option<ObjectVersion>, Box<Status>),
    /// Creates a volume claim.
    CreateClaim(NodeId, Claim),
    /// Removes the mark of an unused volume.
    MarkUsed(NodeId, ObjectVersion),
    /// Requests another size for a volume, in bytes.
    Resize(NodeId, ObjectVersion, u64),
    /// Creates a StatefulSet with one pod.
    CreateSet(NodeId, Template),
    /// Sets the number of pods and the template of a StatefulSet.
    ApplySet(NodeId, ObjectVersion, u32, Template),
    /// Marks a claim as the volume of a removed member.
    MarkRemoved(NodeId, ObjectVersion),
    /// Deletes a pod.
    DeletePod(NodeId, ObjectVersion),
    /// Deletes a StatefulSet and its pod.
    DeleteSet(NodeId, ObjectVersion),
    /// Deletes a volume claim.
    DeleteClaim(NodeId, ObjectVersion),
}

/// A call to a node.
#[derive(Clone, Debug)]
pub struct Call {
    /// The member in whose pod the node runs.
    pub node: NodeId,
    /// The uid of that pod.
    pub pod: u64,
    /// The request.
    pub request: NodeRequest,
}

/// What an operator asks of a node.
#[derive(Clone, Debug)]
pub enum NodeRequest {
    /// To bootstrap the cluster, or to change its members or its leader.
    Admin(AdminRequest),
    /// To change the layout.
    Layout(LayoutChange),
}
