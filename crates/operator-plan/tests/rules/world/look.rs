//! What the operator sees: cached objects of different age, and the view of a current or deposed leader.

use std::collections::BTreeMap;

use operator_plan::{
    Claim, DiskId, LeaderView, MemberObjects, MemberView, NodeId, Observed, Pod, Ranges, Report,
    ReportedState, Role, Set, Site,
};

use super::{BAD, CRASHING, RANGES, World};

const UNSCHEDULABLE: &str = "Unschedulable";

/// The caches of the operator. Each may be outdated.
#[derive(Clone, Debug, Default)]
pub struct Caches {
    claims: BTreeMap<NodeId, Claim>,
    sets: BTreeMap<NodeId, Set>,
    pods: BTreeMap<NodeId, Pod>,
}

impl World {
    /// Returns the current state.
    pub fn observe(&self) -> Observed {
        let mut caches = Caches::default();
        self.refresh(&mut caches, [true; 3]);
        self.observe_through(&caches)
    }

    /// Updates the caches of claims, StatefulSets and pods selectively.
    pub fn refresh(&self, caches: &mut Caches, [claims, sets, pods]: [bool; 3]) {
        let objects = || self.objects.iter();
        if claims {
            caches.claims = objects().filter_map(|(node, all)| Some((*node, all.claim.clone()?))).collect();
        }
        if sets {
            let look =
                |(node, all): (&NodeId, &MemberObjects)| Some((*node, self.set(*node, all.set.clone()?)));
            caches.sets = objects().filter_map(look).collect();
        }
        if pods {
            let look =
                |(node, all): (&NodeId, &MemberObjects)| Some((*node, self.pod(*node, all.pod.clone()?)));
            caches.pods = objects().filter_map(look).collect();
        }
    }

    /// Returns the state with objects from the caches. The spec, the status and the nodes are always current.
    pub fn observe_through(&self, caches: &Caches) -> Observed {
        let mut objects: BTreeMap<NodeId, MemberObjects> = BTreeMap::new();
        for (node, claim) in &caches.claims {
            objects.entry(*node).or_default().claim = Some(claim.clone());
        }
        for (node, set) in &caches.sets {
            objects.entry(*node).or_default().set = Some(set.clone());
        }
        for (node, pod) in &caches.pods {
            let member = objects.entry(*node).or_default();
            let live = self.object(*node).and_then(|objects| objects.pod.as_ref());
            let is_there = live.is_some_and(|live| live.uid == pod.uid);
            // The address of a deleted pod may belong to another one by now.
            let at_address = if is_there { Some(*node) } else { self.damaged() };
            member.report = at_address.and_then(|node| self.report(node));
            member.pod = Some(pod.clone());
            member.site =
                self.zone(*node).map(|zone| Site { zone: zone.into(), host: format!("machine-{node}") });
            member.machine_region = self.has_machines(*node).then(|| self.region(*node).unwrap_or_default());
        }
        Observed {
            spec: self.spec.clone(),
            recorded: self.recorded.clone(),
            remembered: self.remembered.clone(),
            leader: self.view().filter(|_| self.is_of_cluster()),
            leaderless_millis: 0,
            objects,
            misled: None,
            not_kept: None,
            security: operator_plan::security::Findings::default(),
            jobs: None,
        }
    }

    /// The operator does not ask the leader of another cluster.
    fn is_of_cluster(&self) -> bool {
        self.group.cluster == self.recorded.cluster_id
    }

    fn set(&self, node: NodeId, set: Set) -> Set {
        Set { template_millis: self.updated_at.get(&node).map(|at| self.now - at), ..set }
    }

    fn pod(&self, node: NodeId, pod: Pod) -> Pod {
        let is_crashing = pod.template.0 == CRASHING;
        let stuck = match pod.template.0.as_str() {
            BAD => Some("ImagePullBackOff"),
            CRASHING => Some("CrashLoopBackOff"),
            _ => (!self.runs(node)).then_some(UNSCHEDULABLE),
        };
        let ready = self.is_caught_up(node) && self.group.leader.is_some() && !is_crashing;
        Pod { ready, stuck: stuck.map(str::to_owned), unschedulable: stuck == Some(UNSCHEDULABLE), ..pod }
    }

    /// Returns a member that reports that its disk has lost data.
    fn damaged(&self) -> Option<NodeId> {
        let damaged = |node: &NodeId| self.disks.get(node).is_some_and(|disk| disk.damaged);
        self.group.members.keys().copied().find(damaged)
    }

    fn report(&self, node: NodeId) -> Option<Report> {
        let disk = self.disks.get(&node).filter(|_| self.runs(node))?;
        let state = match &disk.holds {
            _ if disk.damaged => ReportedState::LostDisk,
            Some(_) => ReportedState::Member,
            None => ReportedState::Waiting,
        };
        Some(Report {
            cluster_id: disk.holds.as_ref().map(|(cluster, _)| cluster.clone()),
            node: disk.holds.as_ref().map(|(_, node)| *node),
            disk: Some(disk.id.clone()),
            boot: 1,
            state,
            fault: String::new(),
            below_reserve: false,
            ranges: self.ranges(node),
            origin: None,
        })
    }

    fn ranges(&self, node: NodeId) -> Option<Ranges> {
        let behind = self.behind.get(&node).copied().unwrap_or_default().into();
        self.is_split.then_some(Ranges { behind, ..RANGES })
    }

    /// Returns the view of the leader.
    pub(super) fn view(&self) -> Option<LeaderView> {
        let leader = self.group.leader?;
        let members = self.group.members.iter();
        Some(LeaderView {
            leader,
            term: self.group.term,
            members: members.map(|(node, (disk, role))| self.member(*node, disk, *role)).collect(),
            configuration_at: self.group.position,
            committed: self.group.uncommitted.is_none(),
            reserved: self.group.reserved,
            catch_up_stalled: Vec::new(),
            short_of_space: Vec::new(),
            skewed_clocks: Vec::new(),
            ranges: self.ranges(leader),
            layout: self.is_split.then(|| self.reported_layout()),
            regions: self.reported_regions(),
            placement: self.is_split.then(|| self.placement()),
            tolerance: None,
        })
    }

    fn member(&self, node: NodeId, disk: &DiskId, role: Role) -> MemberView {
        let answers = self.lives(node);
        let since = if answers { None } else { self.silent_since.get(&node) };
        let silent_millis = since.map_or(0, |since| self.now - since);
        let caught_up = self.is_caught_up(node);
        MemberView { node, disk: disk.clone(), role, matched: 0, silent_millis, answers, caught_up }
    }

    /// Returns the view of a deposed leader that does not know its successor yet. It may still believe that its members
    /// answer, unless its list is the latest one seen: in that case its successor was elected by those same members.
    pub fn deposed_view(&self) -> Option<LeaderView> {
        let (mut view, said_by) = self.group.deposed.clone().filter(|_| self.is_of_cluster())?;
        let pod = self.object(view.leader).and_then(|objects| objects.pod.as_ref());
        if pod.is_none_or(|pod| pod.uid != said_by) || self.group.leader == Some(view.leader) {
            return None;
        }
        let is_old = view.configuration_at < self.recorded.configuration_at;
        for member in &mut view.members {
            member.answers = member.node == view.leader || (is_old && self.lives(member.node));
        }
        Some(view)
    }
}
