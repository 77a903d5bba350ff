//! What a session needs from the program around it.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use sql_functions::{Pause, Signal};
use sql_types::datetime::Timestamp;
use sql_types::{Error, Oid, Result, SqlState};

/// The connection to a client, and the clock.
pub trait Client: Send + Sync {
    /// Returns the present time.
    fn now(&self) -> Timestamp;

    /// Sends the start of `bytes`, and returns its length. It fails with `08003` if the client is gone.
    fn poll_send(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>>;

    /// Notes that a statement starts, which may take this long.
    fn start_statement(&self, timeout: Option<Duration>);

    /// Lets the running statement take any time.
    fn lift_timeout(&self);

    /// Gives the running statement all of its time again.
    fn renew_timeout(&self);

    /// Returns whether the whole gateway is stopping.
    fn is_stopping(&self) -> bool;

    /// Notes what has happened in the session.
    fn note(&self, event: Event);

    /// Returns why the statement must stop. `57014` fails the statement and is returned once, and
    /// `08003` and `57P01` end the session.
    fn poll_interrupt(&self, context: &mut Context<'_>) -> Poll<Error>;

    /// Like [`Client::poll_interrupt`], for code that cannot wait. Once it has failed, it does so until the next statement.
    fn check_interrupt(&self) -> Result<()>;

    /// Passes a signal from another session on to [`Client::poll_interrupt`].
    fn signal(&self, signal: Signal);

    /// Starts a pause.
    fn sleep(&self, duration: Duration) -> Pause;

    /// Starts a pause that ends when other sessions have had a turn, including those that wait for their sockets.
    fn yield_now(&self) -> Pause;

    /// Runs a long computation in such a way that other sessions go on.
    fn block(&self, work: &mut dyn FnMut());
}

/// Something that is worth counting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Event {
    /// A transaction has committed.
    Commit,
    /// One was rolled back.
    Rollback,
    /// One runs again.
    Replay,
    /// The client is sent an error.
    Error(SqlState),
}

/// Who a client says it is, and what sets its session apart from others.
#[derive(Clone, Debug, Default)]
pub struct Login {
    /// The name of the user.
    pub user: String,
    /// The role that the user is.
    pub role: Oid,
    /// Whether that is a superuser now.
    pub is_superuser: bool,
    /// Whether the connection has TLS.
    pub is_encrypted: bool,
    /// The id of the database, which [`Catalog::admit`](sql_catalog::Catalog::admit) returns.
    pub database: Oid,
    /// The settings that the session starts with, and that `RESET` returns to.
    pub settings: Vec<(String, String)>,
    /// The number that cancel requests name the session by.
    pub process_id: i32,
    /// What a cancel request must know, if the session takes any.
    pub secret: Option<i32>,
    /// The source of all random numbers of the session.
    pub seed: [u8; 32],
}

/// Runs `work`, and drops it if the statement is interrupted while it waits.
pub(crate) async fn interruptible<T>(
    client: &dyn Client,
    work: impl Future<Output = Result<T>>,
) -> Result<T> {
    let mut work = pin!(work);
    poll_fn(|context| match work.as_mut().poll(context) {
        Poll::Pending => client.poll_interrupt(context).map(Err),
        done => done,
    })
    .await
}
