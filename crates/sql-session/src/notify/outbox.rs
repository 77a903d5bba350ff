//! The channels of a session, and what its transaction is going to do about notifications when it commits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use sql_types::{Budget, Oid, Reservation, Result, bail};

use super::listeners::{Arrival, Inbox, Listeners};
use super::message::Notification;
use crate::mutant::{Mutant, planted};
use crate::{Login, reserve};

/// The longest name of a channel and the longest payload, in bytes, as in PostgreSQL.
const CHANNEL_BYTES: usize = 63;
const PAYLOAD_BYTES: usize = 7999;
/// The memory of all actions of a transaction, in bytes. The watch of each gateway has to hold a whole commit.
pub(super) const TRANSACTION_BYTES: usize = 16 << 20;
/// Roughly the memory of a channel that is listened on, in bytes.
const SUBSCRIPTION_BYTES: usize = 512;

pub(crate) enum Action {
    Notify(Arc<Notification>),
    Listen(String),
    /// Without a channel, it means all.
    Unlisten(Option<String>),
}

impl Action {
    pub fn notify(channel: &str, payload: &str) -> Result<Self> {
        match (channel.len(), payload.len()) {
            (0, _) => bail!(INVALID_PARAMETER_VALUE, "channel name cannot be empty"),
            (length, _) if length > CHANNEL_BYTES => bail!(INVALID_PARAMETER_VALUE, "channel name too long"),
            (_, length) if length > PAYLOAD_BYTES => {
                bail!(INVALID_PARAMETER_VALUE, "payload string too long")
            }
            _ => {
                Ok(Self::Notify(Arc::new(Notification { channel: channel.into(), payload: payload.into() })))
            }
        }
    }

    fn bytes(&self) -> usize {
        if let Self::Notify(notification) = self { notification.bytes() } else { SUBSCRIPTION_BYTES }
    }
}

/// A channel whose notifications reach the inbox.
struct Subscription {
    /// The session gets those above this timestamp. There is none until its `LISTEN` has committed.
    after: Option<u64>,
    _memory: Reservation,
}

pub(crate) struct Outbox {
    database: Oid,
    process_id: i32,
    budget: Budget,
    actions: Vec<Action>,
    /// The notifications among them. A transaction sends equal ones only once.
    distinct: BTreeSet<Arc<Notification>>,
    memory: Reservation,
    /// The timestamp of the transaction's `LISTEN`, once it is about to commit.
    listens_after: u64,
    subscriptions: BTreeMap<String, Subscription>,
    /// It is there from the first `LISTEN` on.
    inbox: Option<Arc<Inbox>>,
}

impl Outbox {
    pub fn new(login: &Login, budget: &Budget) -> Self {
        let (actions, distinct, listens_after, subscriptions, inbox) = Default::default();
        let (database, process_id, memory, budget) =
            (login.database, login.process_id, budget.reserve(), budget.clone());
        Self { database, process_id, budget, actions, distinct, memory, listens_after, subscriptions, inbox }
    }

    pub fn count(&self) -> usize {
        self.actions.len()
    }

    pub fn add(&mut self, action: Action) -> Result<()> {
        if matches!(&action, Action::Notify(notification) if self.distinct.contains(notification)) {
            return Ok(());
        }
        if self.memory.bytes() + action.bytes() > TRANSACTION_BYTES {
            bail!(
                PROGRAM_LIMIT_EXCEEDED,
                "the notifications of a transaction exceed {} MiB",
                TRANSACTION_BYTES >> 20
            );
        }
        self.memory.grow(action.bytes())?;
        if let Action::Notify(notification) = &action {
            self.distinct.insert(notification.clone());
        }
        self.actions.push(action);
        Ok(())
    }

    pub fn channels(&self) -> Vec<String> {
        self.subscriptions
            .iter()
            .filter(|(_, it)| it.after.is_some())
            .map(|(channel, _)| channel.clone())
            .collect()
    }

    /// Subscribes to the transaction's new channels. Returns its notifications, and whether it has a `LISTEN`.
    pub(super) fn prepare(&mut self, listeners: &Listeners) -> Result<(Vec<Arc<Notification>>, bool)> {
        let (mut notifications, mut listens) = (Vec::new(), false);
        for action in &self.actions {
            match action {
                Action::Notify(notification) => notifications.push(notification.clone()),
                Action::Listen(channel) if !self.subscriptions.contains_key(channel) => {
                    let subscription =
                        Subscription { after: None, _memory: reserve(&self.budget, SUBSCRIPTION_BYTES)? };
                    let inbox =
                        self.inbox.get_or_insert_with(|| listeners.new_inbox(self.process_id, &self.budget));
                    listeners.subscribe(self.database, channel, inbox);
                    self.subscriptions.insert(channel.clone(), subscription);
                    listens = true;
                }
                Action::Listen(_) | Action::Unlisten(_) => {}
            }
        }
        self.inbox.iter().for_each(|inbox| inbox.expect_own());
        Ok((notifications, listens))
    }

    pub(super) fn listen_after(&mut self, timestamp: u64) {
        self.listens_after = if planted(Mutant::ListenerGetsEarlierNotifications) { 0 } else { timestamp };
    }

    /// Applies the actions of a transaction that has committed. Returns the inbox if the session has notified itself.
    pub(super) fn commit(&mut self, listeners: &Listeners) -> Option<Arc<Inbox>> {
        // The last action decides, so a channel that the session leaves and joins again loses nothing.
        let (mut wanted, mut leaves_others) = (BTreeMap::new(), false);
        for action in &self.actions {
            match action {
                Action::Listen(channel) => _ = wanted.insert(channel.clone(), true),
                Action::Unlisten(Some(channel)) => _ = wanted.insert(channel.clone(), false),
                Action::Unlisten(None) => (wanted, leaves_others) = (BTreeMap::new(), true),
                Action::Notify(_) => {}
            }
        }
        for channel in
            if leaves_others { Vec::from_iter(self.subscriptions.keys().cloned()) } else { Vec::new() }
        {
            wanted.entry(channel).or_insert(false);
        }
        for (channel, is_wanted) in wanted {
            match self.subscriptions.get_mut(&channel) {
                Some(subscription) if is_wanted => _ = subscription.after.get_or_insert(self.listens_after),
                _ => self.unsubscribe(&channel, listeners),
            }
        }
        let hears_itself = self.distinct.iter().any(|it| self.subscriptions.contains_key(&it.channel));
        self.inbox.clone().filter(|_| hears_itself)
    }

    /// Keeps only the first actions.
    pub(super) fn undo(&mut self, kept: usize, listeners: &Listeners) {
        for action in self.actions.split_off(kept.min(self.actions.len())) {
            self.memory.shrink(action.bytes());
            match action {
                Action::Notify(notification) => _ = self.distinct.remove(&notification),
                Action::Listen(channel)
                    if self.subscriptions.get(&channel).is_some_and(|it| it.after.is_none()) =>
                {
                    self.unsubscribe(&channel, listeners);
                }
                Action::Listen(_) | Action::Unlisten(_) => {}
            }
        }
    }

    /// Leaves all channels at the end of the session.
    pub fn close(&mut self, listeners: &Listeners) {
        Vec::from_iter(self.subscriptions.keys().cloned())
            .iter()
            .for_each(|channel| self.unsubscribe(channel, listeners));
    }

    fn unsubscribe(&mut self, channel: &str, listeners: &Listeners) {
        if let (Some(_), Some(inbox)) = (self.subscriptions.remove(channel), &self.inbox) {
            listeners.unsubscribe(self.database, channel, inbox);
        }
    }

    pub(super) fn inbox(&self) -> Option<Arc<Inbox>> {
        self.inbox.clone()
    }

    /// Takes the next notification for the client out of the inbox.
    pub(super) fn next_arrival(&self) -> Option<Arrival> {
        let (inbox, subscriptions) = (self.inbox.as_ref()?, &self.subscriptions);
        std::iter::from_fn(|| inbox.pop()).find(|arrival| {
            let after = subscriptions.get(&arrival.notification.channel).and_then(|it| it.after);
            after.is_some_and(|after| after < arrival.timestamp)
        })
    }
}
