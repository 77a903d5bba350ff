//! Keeps track of the nodes and the leaders, and chooses the node for each attempt.

use std::collections::HashSet;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, Instant};

use proto::LINKED_MEMBERS;
use proto::v1::GetClusterResponse;
use tokio::sync::{Notify, SetOnce};

use crate::error::Error;
use crate::lane::Lane;
use crate::link::{Cluster, Link, Settings};
use crate::query::ReadFrom;
use crate::routes::Routes;
use crate::target::Target;
use crate::timeout::Timeout;

#[derive(Debug)]
pub(crate) struct Router {
    settings: Settings,
    /// The addresses that the caller gave. They are always tried, even if they are not among the members.
    endpoints: Vec<String>,
    view: RwLock<View>,
    /// The counter for round-robin.
    turn: AtomicUsize,
    /// Notified when the view may be out of date, so that the nodes are asked again.
    pub doubt: Arc<Notify>,
    /// Notified when a node has answered.
    pub learned: Notify,
    /// Notified when the routes may be out of date.
    pub old_routes: Notify,
    /// Set once the endpoints have led to another cluster.
    pub other_cluster: SetOnce<()>,
}

#[derive(Debug, Default)]
struct View {
    links: Vec<Arc<Link>>,
    leader: Option<Arc<Link>>,
    term: u64,
    /// The cluster that the client is connected to.
    cluster: Cluster,
    /// The node id of each member, and its link if its address is known.
    members: Vec<(u64, Option<Arc<Link>>)>,
    /// Absent until a node says that the cluster has been split.
    routes: Option<Routes>,
}

impl Router {
    pub(crate) fn new(endpoints: Vec<String>, settings: Settings) -> Result<Self, Error> {
        if endpoints.is_empty() {
            return Err(Error::Invalid {
                message: "no endpoints: name at least one node as host:port".into(),
            });
        }
        let (mut view, doubt, learned, old_routes): (View, _, _, _) = Default::default();
        for endpoint in &endpoints {
            view.links.push(Arc::new(Link::new(endpoint, &settings, &view.cluster, &doubt)?));
        }
        let (view, other_cluster) = (RwLock::new(view), SetOnce::new());
        Ok(Self {
            settings,
            endpoints,
            view,
            turn: AtomicUsize::new(0),
            doubt,
            learned,
            old_routes,
            other_cluster,
        })
    }

    /// Returns the links to all known nodes.
    pub(crate) fn links(&self) -> Vec<Arc<Link>> {
        self.read().links.clone()
    }

    /// Returns the file with the token that identifies the client, if there is one.
    pub(crate) fn token_file(&self) -> Option<&Path> {
        self.settings.route.token_file()
    }

    /// Returns the length of a timeout at the current distances.
    pub(crate) fn length(&self, timeout: Timeout) -> Duration {
        timeout.at(self.settings.farthest.get())
    }

    /// Adjusts the timeouts after a distance has changed.
    pub(crate) fn update_farthest(&self) {
        let farthest = self.read().links.iter().map(|link| link.distance().at_least()).max();
        self.settings.farthest.set(farthest.unwrap_or_default());
    }

    /// Calls `change` with the routes, if the cluster has been split.
    pub(crate) fn with_routes<T>(&self, change: impl FnOnce(&mut Routes) -> T) -> Option<T> {
        self.write().routes.as_mut().map(change)
    }

    /// Returns the lane of the requests at a place.
    pub(crate) fn lane(&self, target: Option<Target<'_>>, now: Instant) -> Lane {
        let view = self.read();
        let Some((routes, target)) = view.routes.as_ref().zip(target) else { return Lane::Cluster };
        if routes.is_old(now) {
            self.old_routes.notify_one();
        }
        match routes.leader(target) {
            Some(0) => Lane::Leaderless,
            Some(leader) => {
                view.members.iter().position(|(node, _)| *node == leader).map_or(Lane::Cluster, Lane::Member)
            }
            None => Lane::Cluster,
        }
    }

    /// Chooses the node to ask about the cluster as a whole.
    pub(crate) fn route(&self, to: ReadFrom, avoid: Option<&Arc<Link>>, now: Instant) -> Arc<Link> {
        self.route_in(Lane::Cluster, to, avoid, now)
    }

    /// Chooses the node to ask. Avoids the one that just failed, if there is another.
    pub(crate) fn route_in(
        &self,
        lane: Lane,
        to: ReadFrom,
        avoid: Option<&Arc<Link>>,
        now: Instant,
    ) -> Arc<Link> {
        let view = self.read();
        let other = |link: &Arc<Link>| !avoid.is_some_and(|avoid| Arc::ptr_eq(avoid, link));
        // A leader that does not respond at its address can still be reached through any node that does.
        let responses = |link: &Arc<Link>| link.usable(now) && !link.is_silent();
        let good = |link: &Arc<Link>| other(link) && responses(link);
        let leader = match lane {
            Lane::Cluster => view.leader.as_ref(),
            Lane::Leaderless => None,
            Lane::Member(position) => view.members.get(position).and_then(|(_, link)| link.as_ref()),
        };
        let preferred = match to {
            // A retry takes no shortcut, because the near nodes may be cut off from the others.
            ReadFrom::Leader if avoid.is_some() => leader.filter(|leader| good(leader)),
            ReadFrom::Leader => self.shortcut(&view.links, leader.filter(|leader| good(leader)), good),
            ReadFrom::Nearest => nearest(view.links.iter().filter(|link| good(link))).map(|(link, _)| link),
        };
        if let Some(link) = preferred {
            return link.clone();
        }
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let links = (0..view.links.len()).map(|at| &view.links[(turn.wrapping_add(at)) % view.links.len()]);
        let found = links.clone().find(|link| good(link));
        // If only the node that just failed responds, it is asked again.
        let found = found.or_else(|| links.clone().find(|link| responses(link)));
        let found = found.or_else(|| links.clone().find(|link| other(link) && link.usable(now)));
        found.unwrap_or(&view.links[turn % view.links.len()]).clone()
    }

    /// Returns the nearest node if the leader is farther away or unknown, and otherwise the leader. A client's stream
    /// carries 64 KiB in a round trip, and one between nodes 16 MiB.
    fn shortcut<'a>(
        &self,
        links: &'a [Arc<Link>],
        leader: Option<&'a Arc<Link>>,
        good: impl Fn(&Arc<Link>) -> bool,
    ) -> Option<&'a Arc<Link>> {
        if self.settings.farthest.get().is_zero() {
            return leader;
        }
        let distance = leader.map(|leader| leader.distance());
        if distance.is_some_and(|distance| distance.at_least().is_zero()) {
            return leader;
        }
        let near = nearest(links.iter().filter(|link| link.knows_leader() && good(link)));
        let near = near.filter(|(_, least)| distance.is_none_or(|distance| distance.exceeds(*least)));
        near.map(|(link, _)| link).or(leader)
    }

    /// Returns true if the address of this node is one that the caller gave.
    pub(crate) fn is_endpoint(&self, link: &Link) -> bool {
        self.endpoints.iter().any(|endpoint| endpoint == link.address())
    }

    /// Updates the view with what a node says about the members and the leader. Returns false if the node belongs to
    /// another cluster, whose response is ignored.
    pub(crate) fn learn(&self, response: &GetClusterResponse) -> bool {
        let mut view = self.write();
        let id = &response.cluster_id;
        if !id.is_empty() && view.cluster.get_or_init(|| id.clone()) != id {
            return false;
        }
        if response.term < view.term {
            return true;
        }
        // A node that is cut off may know of no leader although its term has one.
        let knows_less = response.term == view.term && response.leader == 0;
        let leader = view.leader.take().filter(|leader| knows_less && leader.latency().is_some());
        view.term = response.term;
        let known = response.members.iter().filter(|member| !member.client_address.is_empty());
        let mut wanted: HashSet<&str> = self.endpoints.iter().map(String::as_str).collect();
        // The limit keeps answers from making a client open any number of connections.
        wanted.extend(known.clone().map(|member| member.client_address.as_str()).take(LINKED_MEMBERS));
        let named = known.clone().find(|member| member.node == response.leader);
        wanted.extend(named.map(|named| named.client_address.as_str()));
        view.links.retain(|link| wanted.contains(link.address()));
        let before = view.links.len();
        for address in wanted {
            self.link(&mut view, address);
        }
        if view.links.len() > before {
            // Asks the new nodes at once, because the addresses that other nodes name may be wrong.
            self.doubt.notify_one();
        }
        view.leader = named.and_then(|named| self.link(&mut view, &named.client_address)).or(leader);
        let link = |address: &str| view.links.iter().find(|link| link.address() == address).cloned();
        let members = response.members.iter().take(LINKED_MEMBERS);
        view.members = members.map(|member| (member.node, link(&member.client_address))).collect();
        drop(view);
        self.learned.notify_waiters();
        true
    }

    /// Notes that the cluster has been split, so that its routes are worth asking for.
    pub(crate) fn split(&self) {
        self.write().routes.get_or_insert_default();
    }

    /// Starts over with an empty view, because the endpoints now lead to another cluster.
    pub(crate) fn replaced(&self, response: &GetClusterResponse) {
        let mut view = View::default();
        for endpoint in &self.endpoints {
            self.link(&mut view, endpoint);
        }
        *self.write() = view;
        self.learn(response);
    }

    /// Follows a node's hint that the leader is at this address.
    pub(crate) fn redirected(&self, address: &str) {
        let mut view = self.write();
        if view.links.len() < LINKED_MEMBERS || view.links.iter().any(|link| link.address() == address) {
            view.leader = self.link(&mut view, address);
        }
    }

    /// Returns the link to an address, and creates it if there is none.
    fn link(&self, view: &mut View, address: &str) -> Option<Arc<Link>> {
        if let Some(link) = view.links.iter().find(|link| link.address() == address) {
            return Some(link.clone());
        }
        match Link::new(address, &self.settings, &view.cluster, &self.doubt) {
            Ok(link) => {
                let link = Arc::new(link);
                view.links.push(link.clone());
                Some(link)
            }
            Err(error) => {
                tracing::warn!(address, %error, "a node reported an invalid address");
                None
            }
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, View> {
        self.view.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, View> {
        self.view.write().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Among the nodes at about the shortest distance, returns the one that last answered fastest, and that distance.
fn nearest<'a>(links: impl Iterator<Item = &'a Arc<Link>> + Clone) -> Option<(&'a Arc<Link>, Duration)> {
    let links = links.filter(|link| link.latency().is_some());
    let least = links.clone().filter_map(|link| link.distance().at_most()).min()?;
    let near = links.filter(|link| !link.distance().exceeds(least));
    near.min_by_key(|link| link.latency()).map(|link| (link, least))
}

#[cfg(test)]
mod tests {
    use proto::v1::ClusterMember;

    use super::*;
    use crate::backoff::Backoff;
    use crate::link::Reach;

    const SECOND: Duration = Duration::from_secs(1);

    fn settings() -> Settings {
        Settings {
            under_way: 8,
            attempt_timeout: Timeout::Growing(SECOND),
            farthest: Default::default(),
            backoff: Backoff { first: Duration::from_millis(10), max: SECOND },
            route: Default::default(),
        }
    }

    fn router(endpoints: &[&str]) -> Router {
        Router::new(endpoints.iter().map(ToString::to_string).collect(), settings()).unwrap()
    }

    /// Returns a router whose nodes a, b and c have answered after these times, again and again. The leader is a.
    fn at_distances(millis: [u64; 3]) -> Router {
        let router = router(&["a:1", "b:1", "c:1"]);
        router.learn(&response(1, 1, &[(1, "a:1"), (2, "b:1"), (3, "c:1")]));
        sample(&router, millis);
        router
    }

    fn sample(router: &Router, millis: [u64; 3]) {
        for (link, millis) in router.links().iter().zip(millis) {
            (0..100).for_each(|_| link.answered(1, Duration::from_millis(millis)));
            link.set_knows_leader(true);
        }
        router.update_farthest();
    }

    fn first_choice(router: &Router) -> String {
        router.route(ReadFrom::Leader, None, Instant::now()).address().to_owned()
    }

    fn response(term: u64, leader: u64, members: &[(u64, &str)]) -> GetClusterResponse {
        let member = |&(node, address): &(u64, &str)| ClusterMember {
            node,
            voter: true,
            client_address: address.to_owned(),
        };
        GetClusterResponse {
            term,
            leader,
            members: members.iter().map(member).collect(),
            ..Default::default()
        }
    }

    fn addresses(router: &Router) -> Vec<String> {
        let mut addresses: Vec<_> = router.links().iter().map(|link| link.address().to_owned()).collect();
        addresses.sort();
        addresses
    }

    #[tokio::test]
    async fn leader_of_the_latest_term_is_asked() {
        let (router, now) = (router(&["a:1"]), Instant::now());
        router.learn(&response(3, 2, &[(1, "a:1"), (2, "b:1"), (3, "")]));
        assert_eq!(addresses(&router), ["a:1", "b:1"]);
        let leader = router.route(ReadFrom::Leader, None, now);
        assert_eq!(leader.address(), "b:1");
        // A node with an older term does not change that.
        router.learn(&response(2, 1, &[(1, "a:1")]));
        assert_eq!(router.route(ReadFrom::Leader, None, now).address(), "b:1");
        // If the leader just failed, another node is asked.
        assert_eq!(router.route(ReadFrom::Leader, Some(&leader), now).address(), "a:1");
        router.redirected("c:1");
        assert_eq!(router.route(ReadFrom::Leader, None, now).address(), "c:1");
        // Former members are forgotten, but endpoints are not.
        router.learn(&response(4, 0, &[(2, "b:1")]));
        assert_eq!(addresses(&router), ["a:1", "b:1"]);
        let asked: Vec<_> = (0..2).map(|_| router.route(ReadFrom::Leader, None, now)).collect();
        assert_ne!(asked[0].address(), asked[1].address());
    }

    #[tokio::test]
    async fn the_link_to_the_leader_of_a_large_cluster_is_kept() {
        let (router, now) = (router(&["node-1:1"]), Instant::now());
        let members: Vec<_> = (1..=100).map(|node| (node, format!("node-{node}:1"))).collect();
        let members: Vec<_> = members.iter().map(|(node, address)| (*node, address.as_str())).collect();
        let [first, second] = [(); 2].map(|()| {
            router.learn(&response(3, 90, &members));
            router.route(ReadFrom::Leader, None, now)
        });
        assert!(first.address() == "node-90:1" && Arc::ptr_eq(&first, &second));
        assert_eq!(router.links().len(), LINKED_MEMBERS + 1);
        router.redirected("node-2:1");
        assert_eq!(router.route(ReadFrom::Leader, None, now).address(), "node-2:1");
    }

    #[tokio::test]
    async fn isolated_node_does_not_hide_the_leader() {
        let (router, now) = (router(&["a:1"]), Instant::now());
        let members = [(1, "a:1"), (2, "b:1")];
        router.learn(&response(3, 2, &members));
        let leader = router.route(ReadFrom::Leader, None, now);
        leader.measured(Reach::Answers(Duration::from_millis(1)));
        router.learn(&response(3, 0, &members));
        let asked = || router.route(ReadFrom::Leader, None, now);
        assert!((0..4).all(|_| asked().address() == "b:1"));
        // This changes if the leader does not answer either.
        leader.measured(Reach::Silent);
        router.learn(&response(3, 0, &members));
        assert!((0..4).any(|_| asked().address() == "a:1"));
    }

    #[tokio::test]
    async fn unreachable_leader_is_asked_through_other_nodes() {
        let (router, now) = (router(&["a:1"]), Instant::now());
        router.learn(&response(3, 2, &[(1, "a:1"), (2, "b:1"), (3, "c:1")]));
        let asked = || router.route(ReadFrom::Leader, None, now);
        assert_eq!(asked().address(), "b:1");
        let silent = |link: &Arc<Link>| link.measured(Reach::Silent);
        router.links().iter().filter(|link| link.address() != "a:1").for_each(silent);
        assert!((0..4).all(|_| asked().address() == "a:1"));
        // Even if the only responsive node has just failed, it is asked again.
        let last = asked();
        let next = || router.route(ReadFrom::Leader, Some(&last), now);
        assert_eq!(next().address(), "a:1");
        last.measured(Reach::Silent);
        assert_ne!(next().address(), "a:1");
    }

    #[tokio::test]
    async fn answers_of_another_cluster_are_ignored_until_it_replaces_this_one() {
        let (router, now) = (router(&["a:1"]), Instant::now());
        let of = |cluster: &str, response| GetClusterResponse { cluster_id: cluster.to_owned(), ..response };
        assert!(router.learn(&of("x", response(3, 2, &[(1, "a:1"), (2, "b:1")]))));
        let other = of("y", response(1, 3, &[(3, "c:1")]));
        assert!(!router.learn(&other));
        assert_eq!(router.route(ReadFrom::Leader, None, now).address(), "b:1");
        router.replaced(&other);
        assert_eq!(addresses(&router), ["a:1", "c:1"]);
        assert_eq!(router.route(ReadFrom::Leader, None, now).address(), "c:1");
        assert!(!router.learn(&of("x", response(9, 2, &[(2, "b:1")]))));
    }

    #[tokio::test]
    async fn nearest_node_is_the_one_that_answered_fastest() {
        let (router, now) = (router(&["a:1", "b:1", "c:1"]), Instant::now());
        let links = router.links();
        links[0].answered(1, Duration::from_millis(3));
        links[1].answered(2, Duration::from_millis(1));
        let nearest = router.route(ReadFrom::Nearest, None, now);
        assert_eq!(nearest.address(), "b:1");
        assert_eq!(router.route(ReadFrom::Nearest, Some(&nearest), now).address(), "a:1");
    }

    #[tokio::test]
    async fn the_nearest_node_is_asked_if_the_leader_is_over_five_milliseconds_farther() {
        for (millis, asked) in
            [([6, 1, 70], "a:1"), ([7, 1, 70], "b:1"), ([75, 100, 70], "a:1"), ([76, 100, 70], "c:1")]
        {
            assert_eq!(first_choice(&at_distances(millis)), asked, "{millis:?}");
        }
    }

    #[tokio::test]
    async fn a_near_node_that_is_cut_off_does_not_hide_the_leader() {
        let router = at_distances([70, 1, 2]);
        let links = router.links();
        assert_eq!(router.route(ReadFrom::Leader, Some(&links[1]), Instant::now()).address(), "a:1");
        links[1].set_knows_leader(false);
        assert_eq!(first_choice(&router), "c:1");
        links[2].measured(Reach::Silent);
        assert_eq!(first_choice(&router), "a:1");
    }

    #[tokio::test]
    async fn load_changes_neither_the_node_nor_the_timeouts() {
        let router = at_distances([1, 1, 1]);
        sample(&router, [300, 1, 40]);
        assert_eq!(first_choice(&router), "a:1");
        assert_eq!(router.length(Timeout::Growing(SECOND)), SECOND);
    }

    #[tokio::test]
    async fn a_busy_node_nearby_is_nearer_than_an_idle_one_far_away() {
        let router = at_distances([30, 1, 70]);
        sample(&router, [30, 50, 70]);
        assert_eq!(router.route(ReadFrom::Nearest, None, Instant::now()).address(), "b:1");
    }

    #[tokio::test]
    async fn only_default_timeouts_grow_by_eight_times_the_longest_distance() {
        let router = at_distances([30, 1, 150]);
        assert_eq!(router.length(Timeout::Growing(SECOND)), Duration::from_millis(2_200));
        assert_eq!(router.length(Timeout::Set(SECOND)), SECOND);
    }

    #[tokio::test]
    async fn invalid_addresses_are_refused() {
        for endpoint in ["", "host", "http://host:1", "host:port", ":1"] {
            let refused = Router::new(vec![endpoint.to_owned()], settings()).unwrap_err();
            assert!(matches!(refused, Error::Invalid { .. }), "{endpoint}");
        }
        assert!(Router::new(Vec::new(), settings()).is_err());
    }
}
