//! Reads that meet intents, which may hide a committed change. They wait for a read of the owner's record, but never for
//! the owner.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::Engine;

use super::participant::shown;
use crate::command::intent::{LockOwner, Verdict, behind};
use crate::command::request::{Call, Consistency, Query, Response, Scan, Token};
use crate::mutant::{Mutant, planted};
use crate::range::{Intents, Wanted};
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// The first intent of an owner that a read meets.
struct Hidden {
    owner: LockOwner,
    verdict: Verdict,
    key: Bytes,
}

/// How much of its keys a read may show.
pub(in crate::replica) enum Visible {
    All,
    /// The page has to end at this bound.
    Until(Bytes),
    /// The read waits, or has been refused.
    Nothing,
}

impl Replica {
    /// Returns the owners whose intents a read `at` a timestamp cannot ignore. Intents in flight do not count: their
    /// owners have yet to ask for the timestamp of their decision.
    fn hidden<L, E: Engine>(
        &self,
        context: &Context<'_, L, E>,
        Wanted { keys, reverse }: &Wanted,
        at: Timestamp,
    ) -> Result<Vec<Hidden>, StoreFault> {
        let (intents, mut hidden) = (Intents::applied(context.engine), Vec::new());
        for holder in self.state.holders().iter().filter(|holder| holder.has_changes() && holder.id < at) {
            if self.known_verdict(&holder.owner).allows_read_at(at) {
                continue;
            }
            // A span may have any number of mere locks, so they are not passed.
            let first = intents.walk(holder, keys, *reverse, |_, found| {
                match found.intent.is_change() || !keys.is_one_key() {
                    true => ControlFlow::Break(()),
                    false => ControlFlow::Continue(()),
                }
            })?;
            let Some(key) = first else { continue };
            let verdict = self.verdict(context, &holder.owner)?;
            if !verdict.allows_read_at(at) {
                hidden.push(Hidden { owner: holder.owner.clone(), verdict, key });
            }
        }
        Ok(hidden)
    }

    /// Decides how much a read of these keys `at` a timestamp may show. `again` repeats it after it has waited.
    pub(in crate::replica) fn visible<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        read: &Wanted,
        at: Timestamp,
        again: impl FnOnce() -> Call,
        out: &mut Outbox,
    ) -> Result<Visible, StoreFault> {
        let hidden = self.hidden(context, read, at)?;
        let nearest = if read.reverse {
            hidden.iter().max_by_key(|of| &of.key)
        } else {
            hidden.iter().min_by_key(|of| &of.key)
        };
        let Some(nearest) = nearest else { return Ok(Visible::All) };
        let Some(leadership) = self.leadership.as_mut().filter(|leadership| leadership.overlay.is_some())
        else {
            self.wake(context);
            out.refuse(again().token, self.not_ready());
            return Ok(Visible::Nothing);
        };
        let own = &mut leadership.transactions;
        if let Some(unknown) = hidden.iter().find(|of| of.verdict.ended_at().is_none()) {
            own.await_verdict(context, &self.state, (&unknown.owner, at), again(), out);
            return Ok(Visible::Nothing);
        }
        let obstacle = own.want_resolved(&nearest.owner, vec![read.clone()]);
        // A short page gets the reader on. Otherwise it could wait until a whole range of intents is discarded.
        let (bound, first) = if read.reverse {
            (behind(&nearest.key), &read.keys.end)
        } else {
            (nearest.key.clone(), &read.keys.start)
        };
        if bound != *first && (read.reverse || bound != keys::LOWEST_KEY) {
            return Ok(Visible::Until(bound));
        }
        own.wait(context, obstacle, again(), out);
        Ok(Visible::Nothing)
    }

    /// Sends the response to a get or a scan, as far as no intent may hide a change that it has to show.
    pub(in crate::replica) fn respond_unless_hidden<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        (query, consistency): (&Query, Consistency),
        mut response: Response,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if self.state.holders().is_empty() || planted(Mutant::ReadIgnoresIntents) {
            out.respond(token, response);
            return Ok(());
        }
        let reverse = matches!(query, Query::Scan(Scan { reverse: true, .. }));
        let read = |resume| Wanted { keys: Bounds::from(&shown(query, resume)), reverse };
        let at = match consistency {
            Consistency::Snapshot(at) => at,
            // The decisions are in this log, too.
            _ if !self.state.kind().uses_oracle() => self.state.applied().timestamp,
            // A commit may be later than all that this range has applied. The next pages are read at the timestamp of
            // the first, so that must be right for the whole span.
            _ => {
                if self.hidden(context, &read(None), Timestamp::MAX)?.is_empty() {
                    out.respond(token, response);
                } else {
                    out.router.returned.push(Call::read(token, query.clone(), Consistency::Linearizable));
                }
                return Ok(());
            }
        };
        let read =
            read(if let Response::Page { page, .. } = &response { page.resume.as_ref() } else { None });
        match (
            self.visible(context, &read, at, || Call::read(token, query.clone(), consistency), out)?,
            &mut response,
        ) {
            (Visible::Nothing, _) => return Ok(()),
            (Visible::Until(bound), Response::Page { page, .. }) => {
                page.rows.retain(|row| (row.key >= bound) == reverse);
                page.resume = Some(bound);
            }
            (Visible::All | Visible::Until(_), _) => {}
        }
        out.respond(token, response);
        Ok(())
    }
}
