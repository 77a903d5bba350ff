//! The objects on the API server. Earlier states are kept, because operators see outdated lists.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use operator_plan::{ClusterId, Condition, NodeId, Recorded, Spec, Template, Volume};

/// Maximum number of states kept for each list.
const KEPT: usize = 40;
/// The prefix of templates whose pods cannot run.
const BAD: &str = "bad";

/// An object with its metadata.
#[derive(Clone, Debug)]
pub struct Stored<T> {
    /// Identifies this incarnation.
    pub uid: u64,
    /// Changes with every write.
    pub version: u64,
    /// The object.
    pub object: T,
}

/// All objects of a kind, by member.
pub type List<T> = BTreeMap<NodeId, Stored<T>>;

/// The objects of one kind, with earlier states of their list.
#[derive(Debug)]
pub struct Kind<T> {
    states: VecDeque<Rc<List<T>>>,
    dropped: u64,
    counter: u64,
}

impl<T: Clone> Kind<T> {
    /// Creates an empty list.
    pub fn new() -> Self {
        Self { states: VecDeque::from([Rc::default()]), dropped: 0, counter: 0 }
    }

    /// Returns the current list.
    pub fn list(&self) -> &List<T> {
        &self.states[self.states.len() - 1]
    }

    /// Returns the current version of an object.
    pub fn get(&self, node: NodeId) -> Option<&Stored<T>> {
        self.list().get(&node)
    }

    /// Returns the number of the current state.
    pub fn last(&self) -> u64 {
        self.dropped + self.states.len() as u64 - 1
    }

    /// Returns a state by its number, or the oldest one that is still kept.
    pub fn as_of(&self, state: u64) -> Rc<List<T>> {
        let at = state.saturating_sub(self.dropped) as usize;
        Rc::clone(&self.states[at.min(self.states.len() - 1)])
    }

    fn next(&mut self, change: impl FnOnce(&mut List<T>, u64)) {
        self.counter += 1;
        let mut list = self.list().clone();
        change(&mut list, self.counter);
        self.states.push_back(Rc::new(list));
        if self.states.len() > KEPT {
            self.states.pop_front();
            self.dropped += 1;
        }
    }

    /// Creates an object. Returns false if it already exists.
    pub fn create(&mut self, node: NodeId, object: T) -> bool {
        let free = self.get(node).is_none();
        if free {
            self.next(|list, counter| {
                list.insert(node, Stored { uid: counter, version: counter, object });
            });
        }
        free
    }

    /// Changes an object. Returns false if it does not exist.
    pub fn edit(&mut self, node: NodeId, change: impl FnOnce(&mut T)) -> bool {
        let exists = self.get(node).is_some();
        if exists {
            self.next(|list, counter| {
                if let Some(stored) = list.get_mut(&node) {
                    stored.version = counter;
                    change(&mut stored.object);
                }
            });
        }
        exists
    }

    /// Whether an object still has this uid and version.
    pub fn is(&self, node: NodeId, (uid, version): (u64, u64)) -> bool {
        self.get(node).is_some_and(|stored| (stored.uid, stored.version) == (uid, version))
    }

    /// Deletes an object if it exists.
    pub fn delete(&mut self, node: NodeId) {
        if self.get(node).is_some() {
            self.next(|list, _| {
                list.remove(&node);
            });
        }
    }
}

/// A volume claim.
#[derive(Clone, Debug)]
pub struct Claim {
    /// The cluster for which it was created.
    pub cluster_id: Option<ClusterId>,
    /// The region that its member was assigned to.
    pub region: Option<String>,
    /// Whether it is marked as the volume of a removed member.
    pub removed: bool,
    /// Whether the machine with its volume is lost for good.
    pub is_on_lost_machine: bool,
    /// Whether it is marked as unused, because no node has been told to use it yet.
    pub unused: bool,
    /// The sizes of its volume.
    pub volume: Volume,
    /// Whether its member was removed and has stopped. Nothing may ever run on the volume again.
    pub given_up: bool,
}

/// A StatefulSet.
#[derive(Clone, Debug)]
pub struct Set {
    /// The desired number of pods.
    pub replicas: u32,
    /// The template of the next pod.
    pub template: Template,
    /// When it got this template.
    pub template_since: u64,
    /// Whether the user requested a replacement for this member.
    pub replace: bool,
}

/// A pod.
#[derive(Clone, Debug)]
pub struct Pod {
    /// The template from which it was created.
    pub template: Template,
    /// Whether the last probe succeeded.
    pub ready: bool,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// Whether its process was started. The process may have crashed since.
    pub started: bool,
    /// The region of its machine, once it was started.
    pub region: Option<String>,
    /// Whether no machine in its region takes it.
    pub lacks_machine: bool,
}

impl Pod {
    /// Returns why it cannot run, if waiting does not help.
    pub fn stuck(&self, claim: Option<&Claim>) -> Option<String> {
        if is_bad(&self.template) {
            return Some("ImagePullBackOff".to_owned());
        }
        let unschedulable =
            !self.started && (self.lacks_machine || claim.is_none_or(|claim| claim.is_on_lost_machine));
        unschedulable.then(|| "Unschedulable".to_owned())
    }
}

/// Whether pods with this template cannot run.
pub fn is_bad(template: &Template) -> bool {
    template.0.starts_with(BAD)
}

/// Returns the template with this number. The pods of a bad one cannot run.
pub fn template(number: u64, bad: bool) -> Template {
    Template(format!("{}{number}", if bad { BAD } else { "" }))
}

/// A KvCluster.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The wishes of the user.
    pub spec: Spec,
    /// The status, written by the operators.
    pub status: Status,
}

/// The status of a KvCluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Status {
    /// What earlier passes recorded for later ones.
    pub recorded: Recorded,
    /// The conditions.
    pub conditions: Vec<Condition>,
}
