//! The tasks that keep a guard up to date.

use std::time::Duration;

use access::CONFIRMED_FOR;
use proto::admin::v1::MemberTls;
use store::command::request::Request;
use store::range::Policy;
use tokio::runtime::Handle as Runtime;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::{GRACE, Guard};
use crate::store_loop::{Handle, RequestSender, Summary, uptime};

/// The pause between two looks at the files.
const LOOK: Duration = Duration::from_millis(500);
/// A larger step of the time makes all connections prove themselves again, in seconds.
const JUMP: u64 = 60;
/// The pause between two equal warnings about certificates.
const REMINDER: Duration = Duration::from_secs(6 * 3_600);
/// The pause after the leader has failed to confirm the rules.
const AGAIN: Duration = Duration::from_millis(20);

impl Guard {
    /// Picks up changed files, and follows what the time does to certificates, for as long as the runtime exists.
    pub(crate) async fn watch_files(self) {
        let started = || self.now() - uptime().as_secs().cast_signed();
        let (mut known_start, mut warned, mut remind_at) = (started(), Vec::new(), Duration::ZERO);
        while self.has_tls() {
            sleep(LOOK).await;
            // A node that refuses new connections must not keep its leaderships through old ones.
            if std::mem::replace(&mut known_start, started()).abs_diff(known_start) > JUMP {
                tracing::warn!(
                    "the wall clock has jumped, so the certificates of all connections are checked again"
                );
                self.0.reconnect.send_replace(());
            }
            let guard = self.clone();
            // The thread of this task carries heartbeats, and must not wait for a disk.
            let _ = tokio::task::spawn_blocking(move || guard.read_files()).await;
            let warnings = self.warnings();
            if warnings != warned || uptime() >= remind_at {
                for problem in &warnings {
                    tracing::warn!(problem, "a certificate of this node needs attention");
                }
                (warned, remind_at) = (warnings, uptime() + REMINDER);
            }
        }
    }

    /// Takes the policy on the disk, and its later versions.
    pub(crate) fn follow_policy(&self, applied: watch::Receiver<Policy>) {
        self.0.applied.get_or_init(|| applied);
        let started_closed = self.gate().rules.member_tls() == MemberTls::Only;
        self.update(|standing| standing.started_closed = started_closed);
    }

    /// Follows the store from now on. `requests` must belong to `runtime`.
    pub(crate) fn follow(&self, handle: &Handle, requests: RequestSender, runtime: &Runtime) {
        let (guard, mut applied) = (self.clone(), handle.policy());
        self.follow_policy(applied.clone());
        let Summary { roster, identity, .. } =
            self.0.summary.get_or_init(|| handle.summary()).borrow().clone();
        let is_unclaimed = self.0.is_exposed && identity.member.is_none();
        self.update(|standing| (standing.roster, standing.started_unclaimed) = (roster, is_unclaimed));
        runtime.spawn(async move {
            while applied.changed().await.is_ok() {
                guard.update(|_| {});
            }
        });
        if self.gate().standing.is_certified {
            runtime.spawn(self.clone().confirm_rules(handle.clone(), requests));
            runtime.spawn(self.clone().follow_members(handle.clone()));
        }
    }

    /// The request is only answered once this node has applied everything that the first range committed before it.
    /// That includes the policy.
    async fn confirm_rules(self, handle: Handle, requests: RequestSender) {
        let mut summary = handle.summary();
        let period = CONFIRMED_FOR / 12;
        while summary.wait_for(|summary| summary.leader.is_some()).await.is_ok() {
            let asked = uptime();
            if let Ok(Ok(_)) = timeout(CONFIRMED_FOR, requests.call(Request::CatchUp)).await {
                // A node that was away learns of removals before it serves again.
                if !self.gate().knows_rules(asked)
                    && let Some(status) = handle.status().await
                {
                    self.update(|standing| standing.roster.advance(Summary::of(status, 0).roster));
                }
                self.update(|standing| standing.confirmed = Some(asked));
                sleep(period).await;
            } else {
                sleep(AGAIN).await;
            }
        }
    }

    async fn follow_members(self, handle: Handle) {
        let summary = handle.summary();
        while summary.has_changed().is_ok() {
            let roster = summary.borrow().roster.clone();
            // A leader that has removed itself still has to hand over, and forwarded writes need their responses.
            sleep(GRACE).await;
            self.update(|standing| standing.roster.advance(roster));
        }
    }
}
