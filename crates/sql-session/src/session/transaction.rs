//! Ends transactions.

use std::sync::Arc;

use sql_schema::Job;
use sql_txn::Mark;
use sql_types::{Reservation, Result};

use super::Session;
use crate::Event;
use crate::output::Replay;
use crate::portal::{Lifetime, Tag};
use crate::settings::Saved;

/// What ends the present transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Block {
    /// It has at most one statement until now, and ends with its batch of requests.
    None,
    /// It has several statements, and ends with its batch.
    Implicit,
    /// `COMMIT` or `ROLLBACK`.
    Explicit,
    /// Like `Explicit`, but a statement has failed.
    Failed,
}

#[derive(Clone)]
pub(crate) struct Savepoint {
    pub name: String,
    pub mark: Mark,
    pub settings: Saved,
    /// How many things the transaction had done about notifications.
    pub notifications: usize,
    pub _memory: Arc<Reservation>,
}

/// How a step ends its transaction.
pub(crate) struct Ending {
    pub commits: bool,
    /// What the client is told afterwards.
    pub tag: Option<Tag>,
    /// Whether another block with the same modes follows.
    pub chains: bool,
    /// The job that runs and commits in place of the transaction, and yields the tag.
    pub job: Option<Box<Job>>,
}

impl Session {
    /// Fails with a conflict unless the responses until now may be sent.
    pub(crate) async fn confirm(&mut self) -> Result<()> {
        if let Some(transaction) = &mut self.transaction {
            transaction.confirm().await?;
        }
        self.is_confirmed = true;
        Ok(())
    }

    /// Ends a batch of requests, whose last statement has this tag. Outside a block, that ends the transaction too.
    pub(super) async fn end_batch(&mut self, tag: Option<Tag>) -> Result<Option<Ending>> {
        if matches!(self.state.block, Block::None | Block::Implicit) {
            return self.prepare_commit(tag, false).await.map(Some);
        }
        self.confirm().await?;
        tag.into_iter().for_each(|tag| self.output.complete(tag));
        Ok(None)
    }

    /// Does what must precede a commit, and can still be interrupted.
    pub(crate) async fn prepare_commit(&mut self, tag: Option<Tag>, chains: bool) -> Result<Ending> {
        // A commit that fails ends the block too.
        (self.state.block, self.begins_statement) = (Block::None, false);
        if self.is_doomed {
            return Err(sql_txn::conflict());
        }
        if self.portals.values().any(|portal| portal.lifetime == Lifetime::UntilCommit) {
            Box::pin(self.store_held_cursors()).await?;
        }
        if self.state.has_written {
            let (scope, temporary) = (self.scope()?, self.temporary_schema());
            let transaction = self.transaction()?;
            Box::pin(sql_exec::check_deferred(transaction, &scope)).await?;
            if temporary.is_some() {
                Box::pin(sql_schema::before_commit(transaction)).await?;
            }
        }
        if self.notification_count() > 0 {
            Box::pin(self.prepare_notifications()).await?;
        }
        Ok(Ending { commits: true, tag, chains, job: None })
    }

    pub(super) async fn end(&mut self, Ending { commits, mut tag, chains, job }: Ending) -> Result<()> {
        if self.output.replay() != Replay::Done {
            // The try that the client knows went on from here.
            self.give_up(&super::replay::replay_failure());
            return Ok(());
        }
        if let Some(mut job) = job {
            let done = Box::pin(self.complete_job(&mut job)).await.inspect_err(|_| self.doom())?;
            self.identity.client.note(Event::Commit);
            tag = Some(Tag::Plain(done.into()));
        }
        let modes = chains.then(|| self.state.settings.modes());
        if commits {
            self.commit().await?;
        } else {
            self.roll_back();
        }
        tag.into_iter().for_each(|tag| self.output.complete(tag));
        self.forget_transaction();
        if let Some(modes) = modes {
            (self.state.block, self.state.began) = (Block::Explicit, Some(self.statement_time));
            self.state.settings.set_modes(&modes)?;
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<()> {
        if let Some(transaction) = &mut self.transaction {
            let result = transaction.commit().await;
            if result.as_ref().is_err_and(|error| !error.state.is_conflict()) {
                // The write may have been applied, so nothing must lead to a replay.
                self.doom();
            }
            result?;
            self.identity.client.note(Event::Commit);
        }
        if self.notification_count() > 0 {
            Box::pin(self.commit_notifications()).await;
        }
        self.state.settings.commit();
        self.portals.retain(|_, portal| portal.lifetime != Lifetime::Transaction);
        self.portals.values_mut().for_each(|portal| (portal.lifetime, portal.depth) = (Lifetime::Session, 0));
        self.leave_transaction();
        Ok(())
    }

    pub(super) fn roll_back(&mut self) {
        if self.transaction.is_some() || self.is_doomed {
            self.identity.client.note(Event::Rollback);
        }
        self.state.settings.roll_back();
        self.portals.retain(|_, portal| portal.lifetime == Lifetime::Session);
        self.leave_transaction();
    }

    fn leave_transaction(&mut self) {
        self.transaction = None;
        self.undo_notifications(0);
        let state = &mut self.state;
        (state.block, state.began, state.has_queried, state.has_written) = (Block::None, None, false, false);
        state.savepoints.clear();
    }

    /// Fails the transaction after an error.
    pub(super) fn abort(&mut self) {
        if matches!(self.state.block, Block::None | Block::Implicit) {
            return self.roll_back();
        }
        self.state.block = Block::Failed;
        match (self.state.savepoints.back(), &mut self.transaction) {
            (Some(savepoint), Some(transaction)) => transaction.unlock_after(savepoint.mark),
            (Some(_), None) => {}
            // Nothing can save it, so its locks and its memory need not wait for the client.
            (None, _) => self.doom(),
        }
    }

    /// Undoes what has happened since the last savepoint.
    pub(crate) fn roll_back_to_savepoint(&mut self) {
        let Some(savepoint) = self.state.savepoints.back() else { return };
        if let Some(transaction) = &mut self.transaction {
            transaction.roll_back_to(savepoint.mark);
            transaction.unlock_after(savepoint.mark);
            // This may have undone more than a return to the checkpoint would.
            if transaction.survives_conflict() {
                self.log.abandon();
            }
        }
        self.undo_notifications(savepoint.notifications);
        self.state.settings.restore(savepoint.settings.clone());
        self.portals.retain(|_, portal| portal.depth < self.state.savepoints.len());
        self.state.block = Block::Explicit;
    }
}
