//! Sessions, which number the writes so that each is applied at most once, however often it is retried.

mod window;

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::v1::Attempt;
use tokio::sync::{Notify, Semaphore};

use crate::lane::{Lane, Lanes};
use crate::lock;
use crate::settle::Unsettled;
use window::Window;

/// The maximum number of sessions of a lane. With `WIDTH` writes each, they hold 16,384 writes in progress.
const MAX_SESSIONS: usize = 64;
/// The maximum number of writes with an unknown outcome that a client remembers. Each of them takes up room in its
/// session, which fills up in the end.
const MAX_UNSETTLED: usize = 16;

/// The sessions of a client. A write that takes long fills up its session, and other sessions take over.
#[derive(Debug)]
pub(crate) struct Sessions {
    pool: Mutex<Vec<Session>>,
    /// Writes with an unknown outcome. Their numbers stay in use, so that the cluster keeps their records.
    unsettled: Mutex<VecDeque<Unsettled>>,
    /// Lets one caller at a time open a session. The others wait, and usually find room in the new session.
    pub opening: Semaphore,
    /// Notified when there is room again after all sessions of a lane were full.
    pub capacity: Lanes<Notify>,
}

#[derive(Debug)]
struct Session {
    id: u64,
    lane: Lane,
    window: Window,
    used: Instant,
    /// A session that was not used for this long is given up, because it may soon expire.
    idle: Duration,
}

/// The number of a write in its session. It stays in use until the ticket is dropped.
#[derive(Debug)]
pub(crate) struct Ticket<'a> {
    sessions: &'a Sessions,
    session: u64,
    number: u64,
    /// The key of the write, if its outcome is unknown and may be asked for later.
    unsettled: Option<Bytes>,
}

/// Why there is no number for a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Full {
    /// All sessions are full, and another one can be opened.
    Open,
    /// All sessions are full, and no more can be opened.
    Wait,
}

impl Sessions {
    pub(crate) fn new() -> Self {
        let (pool, unsettled) = Default::default();
        Self { pool, unsettled, opening: Semaphore::new(1), capacity: Lanes::new(Notify::new) }
    }

    /// Returns a number for a write in this lane.
    ///
    /// All lanes share the first session, which is enough for most clients. The others serve one lane at a time: if
    /// they were shared, a few writes that are stuck would block all of them.
    pub(crate) fn take(&self, lane: Lane, now: Instant) -> Result<Ticket<'_>, Full> {
        let mut pool = lock(&self.pool);
        pool.retain(|session| now.saturating_duration_since(session.used) < session.idle);
        let ticket = |session: &mut Session| {
            let number = session.window.take()?;
            session.used = now;
            Some(Ticket { sessions: self, session: session.id, number, unsettled: None })
        };
        let mut full = 0;
        for (_, session) in
            pool.iter_mut().enumerate().filter(|(at, session)| *at == 0 || session.lane == lane)
        {
            match ticket(session) {
                Some(ticket) => return Ok(ticket),
                None => full += 1,
            }
        }
        if full >= MAX_SESSIONS {
            return Err(Full::Wait);
        }
        let idle = pool.iter_mut().find(|session| session.window.is_idle()).ok_or(Full::Open)?;
        idle.lane = lane;
        ticket(idle).ok_or(Full::Open)
    }

    /// Adds a session that was opened, and that expires after this time without a write.
    pub(crate) fn opened(&self, id: u64, expires_after: Duration, now: Instant) {
        let idle = expires_after / 2;
        lock(&self.pool).push(Session { id, lane: Lane::Cluster, window: Window::new(), used: now, idle });
    }

    /// Returns the writes with an unknown outcome, oldest first.
    pub(crate) fn unsettled(&self) -> Vec<Unsettled> {
        lock(&self.unsettled).iter().cloned().collect()
    }

    /// Forgets a write whose outcome is now known.
    pub(crate) fn settled(&self, write: &Unsettled) {
        let mut unsettled = lock(&self.unsettled);
        let before = unsettled.len();
        unsettled.retain(|other| (other.session, other.number) != (write.session, write.number));
        let was_kept = unsettled.len() < before;
        drop(unsettled);
        if was_kept {
            self.give_back(write.session, write.number);
        }
    }

    /// Releases the number of a write: no further attempt is made, and its outcome is not needed any more.
    fn give_back(&self, id: u64, number: u64) {
        let mut pool = lock(&self.pool);
        let Some(session) = pool.iter_mut().find(|session| session.id == id) else { return };
        session.window.give_back(number);
        let lane = session.lane;
        drop(pool);
        self.capacity[lane].notify_one();
    }

    /// Removes and returns the sessions that have no number in use.
    pub(crate) fn take_idle(&self) -> Vec<u64> {
        lock(&self.pool)
            .extract_if(.., |session| session.window.is_idle())
            .map(|session| session.id)
            .collect()
    }

    /// Removes a session that has expired.
    pub(crate) fn expired(&self, id: u64) {
        lock(&self.pool).retain(|session| session.id != id);
    }
}

impl Ticket<'_> {
    /// Returns the id of the session.
    pub(crate) fn session(&self) -> u64 {
        self.session
    }

    /// Drops the ticket of a write whose outcome is unknown.
    pub(crate) fn leave_unsettled(mut self, key: Bytes) -> Unsettled {
        self.unsettled = Some(key.clone());
        Unsettled { session: self.session, number: self.number, key }
    }

    /// Returns the `Attempt` for the next request. `retry` says whether an earlier attempt may have been executed or
    /// may still be.
    pub(crate) fn attempt(&self, retry: bool) -> Attempt {
        let pool = lock(&self.sessions.pool);
        let floor = pool.iter().find(|session| session.id == self.session).map(|s| s.window.floor());
        // The floor of a session that was given up is not known. 0 acknowledges nothing.
        let acknowledged_below = floor.unwrap_or(0);
        Attempt { session: self.session, number: self.number, acknowledged_below, retry }
    }
}

/// No further attempt is made, so the number counts as acknowledged, unless the outcome of the write is unknown.
impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let (session, number) = (self.session, self.number);
        let Some(key) = self.unsettled.take() else { return self.sessions.give_back(session, number) };
        let mut unsettled = lock(&self.sessions.unsettled);
        unsettled.push_back(Unsettled { session, number, key });
        let oldest = if unsettled.len() > MAX_UNSETTLED { unsettled.pop_front() } else { None };
        drop(unsettled);
        oldest.into_iter().for_each(|write| self.sessions.give_back(write.session, write.number));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use window::WIDTH;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn numbers(ticket: &Ticket<'_>) -> (u64, u64, u64) {
        let attempt = ticket.attempt(false);
        (attempt.session, attempt.number, attempt.acknowledged_below)
    }

    #[test]
    fn numbers_are_acknowledged_in_order() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        assert_eq!(sessions.take(Lane::Cluster, now).err(), Some(Full::Open));
        sessions.opened(7, HOUR, now);
        let first = sessions.take(Lane::Cluster, now).unwrap();
        let second = sessions.take(Lane::Cluster, now).unwrap();
        assert_eq!((numbers(&first), numbers(&second)), ((7, 1, 1), (7, 2, 1)));
        drop(second);
        let third = sessions.take(Lane::Cluster, now).unwrap();
        assert_eq!(numbers(&third), (7, 3, 1));
        drop(first);
        assert_eq!(numbers(&third), (7, 3, 3));
        assert!(third.attempt(true).retry);
    }

    #[test]
    fn unsettled_writes_are_not_acknowledged_until_they_are_settled() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        sessions.opened(7, HOUR, now);
        sessions.take(Lane::Cluster, now).unwrap().leave_unsettled("k".into());
        let write = Unsettled { session: 7, number: 1, key: "k".into() };
        assert_eq!(sessions.unsettled(), std::slice::from_ref(&write));
        assert_eq!(numbers(&sessions.take(Lane::Cluster, now).unwrap()), (7, 2, 1));
        assert!(sessions.take_idle().is_empty());
        sessions.settled(&write);
        sessions.settled(&write);
        assert_eq!(numbers(&sessions.take(Lane::Cluster, now).unwrap()), (7, 3, 3));
        // Beyond the limit, the oldest is forgotten and acknowledged.
        (0..=MAX_UNSETTLED)
            .for_each(|_| drop(sessions.take(Lane::Cluster, now).unwrap().leave_unsettled("k".into())));
        assert_eq!(sessions.unsettled().len(), MAX_UNSETTLED);
        assert_eq!(sessions.take(Lane::Cluster, now).unwrap().attempt(false).acknowledged_below, 5);
    }

    #[test]
    fn sessions_in_use_are_not_idle() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        sessions.opened(1, HOUR, now);
        sessions.opened(2, HOUR, now);
        let ticket = sessions.take(Lane::Cluster, now).unwrap();
        assert_eq!(sessions.take_idle(), [2]);
        drop(ticket);
        assert_eq!(sessions.take_idle(), [1]);
        assert_eq!(sessions.take(Lane::Cluster, now).err(), Some(Full::Open));
    }

    #[test]
    fn more_sessions_are_opened_when_all_are_full_up_to_a_limit() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        let mut tickets = Vec::new();
        for id in 1..=MAX_SESSIONS as u64 {
            assert_eq!(sessions.take(Lane::Cluster, now).err(), Some(Full::Open));
            sessions.opened(id, HOUR, now);
            tickets.extend((0..WIDTH).map(|_| sessions.take(Lane::Cluster, now).unwrap()));
        }
        assert_eq!(sessions.take(Lane::Cluster, now).err(), Some(Full::Wait));
        tickets.swap_remove(0);
        assert_eq!(numbers(&sessions.take(Lane::Cluster, now).unwrap()), (1, WIDTH + 1, 2));
    }

    #[test]
    fn writes_that_are_stuck_block_only_their_lane() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        let mut opened = 0;
        let mut take = |lane| loop {
            match sessions.take(lane, now) {
                Err(Full::Open) => {
                    opened += 1;
                    sessions.opened(opened, HOUR, now);
                }
                taken => break taken,
            }
        };
        let mut stuck = Vec::new();
        while let Ok(ticket) = take(Lane::Leaderless) {
            stuck.push(ticket);
            take(Lane::Member(0)).unwrap();
        }
        assert!(stuck.len() as u64 > (MAX_SESSIONS as u64 - 1) * WIDTH);
        assert!((0..2 * WIDTH).all(|_| take(Lane::Member(0)).is_ok()));
        assert_eq!(opened, MAX_SESSIONS as u64 + 1);
    }

    #[test]
    fn sessions_that_may_have_expired_are_not_used() {
        let (sessions, now) = (Sessions::new(), Instant::now());
        sessions.opened(1, HOUR, now);
        drop(sessions.take(Lane::Cluster, now + HOUR / 3).unwrap());
        let late = sessions.take(Lane::Cluster, now + HOUR / 3 + HOUR / 2);
        assert_eq!(late.err(), Some(Full::Open));
        sessions.opened(2, HOUR, now);
        let ticket = sessions.take(Lane::Cluster, now).unwrap();
        sessions.expired(2);
        assert_eq!(sessions.take(Lane::Cluster, now).err(), Some(Full::Open));
        // Attempts in that session can continue, but acknowledge nothing.
        assert_eq!(numbers(&ticket), (2, 1, 0));
    }
}
