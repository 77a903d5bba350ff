//! Plans where replicas should be, without blocking the store loop.

use std::sync::mpsc::Receiver;

use store::store::PlanJob;

use super::inbox::{Inbox, Input};

/// Runs until the store loop ends.
pub(super) fn run(jobs: &Receiver<Box<PlanJob>>, inbox: &Inbox) {
    for job in jobs {
        inbox.send_now(Input::Planned(Box::new(job.run())));
    }
}
