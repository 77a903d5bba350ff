//! The simulated network. Each ordered pair of hosts has two streams, which deliver in order except for packets that
//! are reordered at random.

use super::Rng;

/// Streams between two hosts, which can stall independently.
pub const LANES: usize = 2;

/// The link from one host to another.
#[derive(Clone, Debug, Default)]
struct Link {
    /// The delay that its length adds to that of the weather.
    distance: u64,
    /// The number of partitions that currently cut this link.
    cuts: u32,
    /// Nothing arrives on a stream before this time.
    stalled_until: [u64; LANES],
    last_arrival: [u64; LANES],
}

/// Network conditions. Delays are in nanoseconds, probabilities in parts per thousand.
#[derive(Clone, Copy, Debug)]
pub struct Weather {
    /// Minimum delay.
    pub delay: u64,
    /// Maximum additional delay.
    pub jitter: u64,
    /// Probability that a packet is lost.
    pub loss: u64,
    /// Probability that a packet arrives twice.
    pub duplicate: u64,
    /// Probability that a packet is delivered out of order.
    pub reorder: u64,
    /// Probability that a packet is delayed for very long.
    pub straggle: u64,
}

/// The fate of a packet.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Fate {
    /// Time of arrival; `None` if it does not arrive.
    pub first: Option<u64>,
    /// Time of the second arrival, if it was duplicated.
    pub second: Option<u64>,
    /// Lost at random.
    pub lost: bool,
    /// Sent into a partition.
    pub cut: bool,
    /// Delivered out of order.
    pub reordered: bool,
}

/// The links between all hosts.
#[derive(Debug)]
pub struct Network {
    hosts: usize,
    links: Vec<Link>,
    /// The current network conditions.
    pub weather: Weather,
}

impl Network {
    /// Returns a network without partitions.
    #[must_use]
    pub fn new(hosts: usize, weather: Weather) -> Self {
        Self { hosts, links: vec![Link::default(); hosts * hosts], weather }
    }

    /// Adds a delay to each link, by the hosts at its ends.
    #[must_use]
    pub fn with_distances(mut self, distance: impl Fn(usize, usize) -> u64) -> Self {
        for (at, link) in self.links.iter_mut().enumerate() {
            link.distance = distance(at / self.hosts, at % self.hosts);
        }
        self
    }

    /// Sends a packet at time `now`. Very long delays scale with `election`.
    pub fn send(
        &mut self,
        now: u64,
        pair: (usize, usize),
        lane: usize,
        election: u64,
        rng: &mut Rng,
    ) -> Fate {
        let weather = self.weather;
        let link = &mut self.links[pair.0 * self.hosts + pair.1];
        let mut fate = Fate::default();
        if link.cuts > 0 {
            fate.cut = true;
            // Some packets sit in a buffer and arrive after the partition, on the old connection.
            if rng.per_mille(100) {
                fate.first = Some(now + rng.range(election / 4, election * 4));
            }
            return fate;
        }
        if rng.per_mille(weather.loss) {
            fate.lost = true;
            return fate;
        }
        let mut at = now + link.distance + weather.delay + rng.below(weather.jitter + 1);
        at = at.max(link.stalled_until[lane]);
        if rng.per_mille(weather.straggle) {
            at += rng.range(election / 8, election * 3);
            fate.reordered = true;
        } else if rng.per_mille(weather.reorder) {
            at += rng.below(weather.delay + weather.jitter + 1);
            fate.reordered = true;
        } else {
            at = at.max(link.last_arrival[lane]);
            link.last_arrival[lane] = at;
        }
        fate.first = Some(at);
        if rng.per_mille(weather.duplicate) {
            fate.second = Some(at + rng.below(election / 2));
        }
        fate
    }

    /// Returns whether a packet sent now would hit a partition.
    #[must_use]
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.links[from * self.hosts + to].cuts > 0
    }

    /// Adds a partition that cuts the link from `from` to `to`.
    pub fn cut(&mut self, from: usize, to: usize) {
        self.links[from * self.hosts + to].cuts += 1;
    }

    /// Removes one partition from the link. Returns true if the link is now open.
    pub fn mend(&mut self, from: usize, to: usize) -> bool {
        let link = &mut self.links[from * self.hosts + to];
        link.cuts = link.cuts.saturating_sub(1);
        link.cuts == 0
    }

    /// Stalls a stream: nothing arrives on it before `until`.
    pub fn stall(&mut self, from: usize, to: usize, lane: usize, until: u64) {
        let link = &mut self.links[from * self.hosts + to];
        link.stalled_until[lane] = link.stalled_until[lane].max(until);
    }

    /// Ends all partitions and stalls.
    pub fn heal(&mut self) {
        for link in &mut self.links {
            link.cuts = 0;
            link.stalled_until = [0; LANES];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALM: Weather = Weather { delay: 10, jitter: 5, loss: 0, duplicate: 0, reorder: 0, straggle: 0 };

    #[test]
    fn streams_keep_their_order_and_stall_independently() {
        let mut net = Network::new(2, CALM);
        let mut rng = Rng::new(1, 1);
        net.stall(0, 1, 0, 1_000);
        let mut last = [0; LANES];
        for now in 0..50 {
            for (lane, last) in last.iter_mut().enumerate() {
                let at = net.send(now, (0, 1), lane, 100, &mut rng).first.expect("nothing is lost");
                assert!(at >= *last && at >= now + 10);
                *last = at;
            }
        }
        assert_eq!(last[0], 1_000);
        assert!(last[1] < 100);
    }

    #[test]
    fn cuts_are_one_way_and_counted() {
        let mut net = Network::new(3, CALM);
        net.cut(0, 1);
        net.cut(0, 1);
        assert!(net.is_cut(0, 1) && !net.is_cut(1, 0));
        assert!(!net.mend(0, 1));
        assert!(net.mend(0, 1) && !net.is_cut(0, 1));
    }

    #[test]
    fn loss_duplicates_and_reordering_happen() {
        let weather = Weather { loss: 200, duplicate: 200, reorder: 200, straggle: 10, ..CALM };
        let mut net = Network::new(2, weather);
        let mut rng = Rng::new(3, 1);
        let fates: Vec<Fate> = (0..1_000).map(|now| net.send(now, (0, 1), 0, 100, &mut rng)).collect();
        assert!(fates.iter().any(|f| f.lost) && fates.iter().any(|f| f.second.is_some()));
        assert!(fates.iter().any(|f| f.reordered));
    }
}
