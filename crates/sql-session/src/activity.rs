//! What a session shows to others in `pg_stat_activity`.

use sql_functions::{Activity, SessionState};
use sql_types::datetime::Timestamp;

use crate::session::Block;
use crate::{Login, Session, lock};

/// How much of a query is shown, in bytes. PostgreSQL shows as much.
const QUERY_BYTES: usize = 1023;

/// Returns the activity of a session that has just begun.
pub(crate) fn new(login: &Login, application: &str, now: Timestamp) -> Activity {
    Activity {
        process_id: login.process_id,
        user: login.user.clone(),
        role: login.role,
        database: login.database,
        application: application.to_owned(),
        session_start: now,
        transaction_start: None,
        query_start: None,
        state_change: now,
        state: SessionState::Idle,
        query: String::new(),
        awaited: None,
    }
}

impl Session {
    pub(crate) fn show_active(&self, query: &str) {
        let mut activity = lock(&self.identity.activity);
        query[..query.floor_char_boundary(QUERY_BYTES)].clone_into(&mut activity.query);
        activity.transaction_start = self.state.began;
        activity.query_start = Some(self.statement_time);
        (activity.state, activity.state_change) = (SessionState::Active, self.statement_time);
    }

    pub(crate) fn show_idle(&self) {
        let mut activity = lock(&self.identity.activity);
        activity.state_change = self.identity.client.now();
        (activity.state, activity.transaction_start) = match self.state.block {
            Block::None | Block::Implicit => (SessionState::Idle, None),
            Block::Explicit => (SessionState::IdleInTransaction, self.state.began),
            Block::Failed => (SessionState::IdleInFailedTransaction, None),
        };
    }
}
