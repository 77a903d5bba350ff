//! `LISTEN` and `NOTIFY`.
//!
//! A commit carries its notifications as puts of keys of its session. A gateway with listeners watches the keys of all
//! sessions, so it gets every notification once, and in the order of commits.

mod listeners;
mod message;
mod outbox;

use std::pin::pin;

use futures_util::future::select;
use sql_types::{Error, Result};
use sql_wire::Response;

pub(crate) use self::listeners::Listeners;
pub(crate) use self::outbox::{Action, Outbox};
use crate::mutant::{Mutant, planted};
use crate::output::Replay;
use crate::{Session, lock};

impl Session {
    /// Adds the notifications of the transaction to its writes, and begins to collect those for its new channels.
    pub(crate) async fn prepare_notifications(&mut self) -> Result<()> {
        let identity = self.identity.clone();
        let (gateway, login) = (&identity.gateway, &identity.login);
        let (notifications, listens) = lock(&identity.outbox).prepare(&gateway.listeners)?;
        if listens {
            // They are collected already, so none is lost between this moment and the commit.
            let now = gateway.database.now().await?;
            lock(&identity.outbox).listen_after(now);
            gateway.listeners.watch_from(now);
        }
        for (key, value) in message::encode(&gateway.database, login, &notifications) {
            self.transaction()?.put(key, value)?;
        }
        Ok(())
    }

    /// Applies `LISTEN` and `UNLISTEN` after a commit. As in PostgreSQL, a session gets its own notifications before it is
    /// ready for the next query, unless the watch is far behind.
    pub(crate) async fn commit_notifications(&mut self) {
        let (database, outbox) = (&self.gateway.database, &self.identity.outbox);
        let awaited = lock(outbox).commit(&self.gateway.listeners);
        if let Some(inbox) = awaited {
            select(pin!(inbox.own_arrival()), pin!(database.sleep(database.limits().silence))).await;
        }
    }

    /// Returns how many things the transaction has done about notifications.
    pub(crate) fn notification_count(&self) -> usize {
        lock(&self.identity.outbox).count()
    }

    /// Leaves one of these things to the commit, and returns a command tag.
    pub(crate) fn at_commit(&self, action: Action, tag: &'static str) -> Result<&'static str> {
        lock(&self.identity.outbox).add(action).map(|()| tag)
    }

    /// Forgets all but the first of these things.
    pub(crate) fn undo_notifications(&self, kept: usize) {
        lock(&self.identity.outbox).undo(kept, &self.gateway.listeners);
    }

    /// Forgets those since the last checkpoint for a replay, which may have other ones.
    pub(crate) fn rewind_notifications(&self) {
        if !planted(Mutant::ReplayKeepsNotifications) {
            self.undo_notifications(self.final_notifications);
        }
    }

    /// Adds the notifications that have arrived to the responses, unless a transaction is open.
    pub(crate) fn push_notifications(&mut self) {
        if !self.is_idle() || self.output.replay() != Replay::Done {
            return;
        }
        let outbox = lock(&self.identity.outbox);
        while let Some(arrival) = (!self.output.is_full()).then(|| outbox.next_arrival()).flatten() {
            let (channel, payload) = (&arrival.notification.channel, &arrival.notification.payload);
            self.output.push(Response::Notification { process_id: arrival.process_id, channel, payload });
        }
    }

    /// Sends notifications while the client is silent. It only returns the error that ends the session, and may be dropped.
    pub async fn send_notifications(&mut self) -> Error {
        let inbox = lock(&self.identity.outbox).inbox().filter(|_| self.is_idle());
        let Some(inbox) = inbox else { return std::future::pending().await };
        loop {
            if let Err(error) = inbox.arrival().await {
                return error;
            }
            self.push_notifications();
            self.output.settle();
            if let Err(error) = self.output.flush(&*self.identity.client).await {
                return error;
            }
        }
    }
}
