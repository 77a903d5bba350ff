//! A client with a real session.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use futures_util::future::{Either, select};
use futures_util::task::AtomicWaker;
use postgres_protocol::message::backend::Message;
use rand::RngExt;
use sql_catalog::{DEFAULT_DATABASE, SUPERUSER};
use sql_session::{Event, Gateway, Login, Pause, Session, Signal};
use sql_txn::Database;
use sql_types::datetime::Timestamp;
use sql_types::{Budget, Error, Result, error};
use sql_wire::{Kind, Request};
use tokio_postgres::fallible_iterator::FallibleIterator;

use super::store::{Cluster, Link};
use crate::response::split_message;

/// The time at which every run starts: noon on 15 June 2026, in microseconds since 2000.
const START: i64 = 834_840_000_000_000;
/// How long a statement computes between two yields, for a client that [has timeouts](Client::postgres).
const TURN: Duration = Duration::from_millis(1);

/// What a client is told about a statement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Response {
    /// Its rows, and then its tag.
    Done(Vec<String>),
    /// The SQLSTATE of its error.
    Failed(String),
}

impl Response {
    /// Returns the rows that consist of one integer.
    pub fn numbers(&self) -> Vec<i64> {
        match self {
            Self::Done(lines) => lines.iter().filter_map(|line| line.parse().ok()).collect(),
            Self::Failed(_) => Vec::new(),
        }
    }

    pub fn is_failure(&self) -> bool {
        matches!(self, Self::Failed(_))
    }

    /// Returns whether it is an error that a serial execution without faults would not give.
    pub fn is_fault(&self) -> bool {
        matches!(self, Self::Failed(state) if ["08007", "40001", "40P01", "54000", "57014", "58000"].contains(&&**state))
    }
}

/// Starts a gateway, which has nothing cached.
pub fn start_gateway(cluster: &Cluster, id: u64) -> (Database, Arc<Gateway>) {
    let database = Database::new(Arc::new(Link::new(cluster)), cluster.new_scratch(), id << 32);
    (database.clone(), Gateway::new(database, Budget::new(64 << 20), 16 << 20, 100))
}

pub struct Client {
    session: Session,
    socket: Arc<Socket>,
    /// The names of its prepared statements by their text, if it uses the extended protocol.
    prepared: Option<BTreeMap<String, String>>,
}

struct Socket {
    cluster: Cluster,
    received: Mutex<BytesMut>,
    /// When the running statement is cancelled.
    cancel: Mutex<Option<Duration>>,
    /// How long the next statement may run.
    next_cancel: Mutex<Option<Duration>>,
    /// The timeout of the running statement.
    timeout: Mutex<Option<Duration>>,
    /// Whether computing takes time, and `statement_timeout` applies.
    has_timeouts: bool,
    /// The signals that it has got.
    signals: Mutex<Vec<Signal>>,
    waker: AtomicWaker,
}

impl Client {
    pub fn connect(cluster: &Cluster, gateway: &Arc<Gateway>) -> Self {
        Self::connect_to(cluster, gateway, DEFAULT_DATABASE)
    }

    /// Its transactions are serializable in any database.
    pub fn connect_to(cluster: &Cluster, gateway: &Arc<Gateway>, database: sql_types::Oid) -> Self {
        let settings = vec![("default_transaction_isolation".into(), "serializable".into())];
        let login = Login { user: "sim".into(), role: SUPERUSER, database, settings, ..Login::default() };
        Self::new(cluster, gateway, login, false)
    }

    /// Connects with the same login as [`crate::Connection::open`]. The statements of this client can time out.
    pub fn postgres(cluster: &Cluster, gateway: &Arc<Gateway>) -> Self {
        let login = Login {
            user: "postgres".into(),
            role: SUPERUSER,
            database: DEFAULT_DATABASE,
            is_superuser: true,
            settings: vec![("TimeZone".into(), "UTC".into())],
            process_id: 1,
            ..Login::default()
        };
        Self::new(cluster, gateway, login, true)
    }

    pub(super) fn new(cluster: &Cluster, gateway: &Arc<Gateway>, login: Login, has_timeouts: bool) -> Self {
        let socket = Arc::new(Socket {
            cluster: cluster.clone(),
            received: Mutex::default(),
            cancel: Mutex::default(),
            next_cancel: Mutex::default(),
            timeout: Mutex::default(),
            has_timeouts,
            signals: Mutex::default(),
            waker: AtomicWaker::new(),
        });
        let login = Login { seed: cluster.state().random.random(), ..login };
        Self {
            session: Session::new(gateway.clone(), socket.clone(), login).unwrap(),
            socket,
            prepared: None,
        }
    }

    /// Makes it prepare each statement once, and execute that from then on.
    pub fn preparing(self) -> Self {
        Self { prepared: Some(BTreeMap::new()), ..self }
    }

    /// Ends the session, as a gateway does when its client leaves.
    pub async fn close(self) {
        self.session.close().await;
    }

    /// Returns the signals that it has got. Each has only canceled a statement.
    pub fn signals(&self) -> Vec<Signal> {
        self.socket.signals.lock().unwrap().clone()
    }

    /// Stays silent for some time, and returns the notifications that come, or the error that ends the session.
    pub async fn listen(&mut self, duration: Duration) -> Response {
        let silence = self.socket.cluster.clock.sleep(duration);
        if let Either::Left((error, _)) = select(pin!(self.session.send_notifications()), pin!(silence)).await
        {
            return Response::Failed(error.state.0.into());
        }
        decode(&mut self.socket.received.lock().unwrap())
    }

    /// Runs a statement that has to end the session, and returns the SQLSTATE.
    pub async fn run_to_end(&mut self, sql: &str) -> &'static str {
        self.session.handle(query(sql), false).await.expect_err("the session ends").state.0
    }

    /// Cancels the next statement after this time.
    #[cfg(test)]
    pub fn cancel_after(&self, duration: Duration) {
        *self.socket.next_cancel.lock().unwrap() = Some(duration);
    }

    /// Runs a statement. A commit that it makes counts as that of `transaction`. The lines after `COPY` are its data.
    pub async fn run(&mut self, sql: &str, transaction: Option<usize>) -> Response {
        if let Some((copy, data)) = sql.split_once('\n').filter(|_| sql.starts_with("COPY")) {
            // Spaces make it large enough for a load, and its pieces end within lines.
            let data = data.replace('\n', &format!("{:300}\n", ""));
            let pieces = data
                .as_bytes()
                .chunks(400)
                .map(|piece| request(Kind::CopyData, String::from_utf8_lossy(piece).into()));
            let requests = [query(copy)].into_iter().chain(pieces).chain([Request::CopyDone]);
            return self.send(requests.collect(), transaction).await;
        }
        // The columns of a prepared statement must not change, and it cannot be a script.
        let Some(prepared) = self.prepared.as_ref().filter(|_| !sql.contains(" *") && !sql.contains(';'))
        else {
            return self.send(vec![query(sql)], transaction).await;
        };
        let known = prepared.get(sql).cloned();
        let name =
            known.clone().unwrap_or_else(|| self.socket.cluster.state().random.random::<u64>().to_string());
        let parse = known.is_none().then(|| parse(&name, sql));
        let requests = parse.into_iter().chain([bind("", &name), execute(""), sync()]);
        let response = self.send(requests.collect(), transaction).await;
        if let (Some(prepared), Response::Done(_)) = (&mut self.prepared, &response) {
            prepared.insert(sql.to_owned(), name);
        }
        response
    }

    /// Like [`Client::run`], for any requests.
    pub async fn send(&mut self, requests: Vec<Request>, transaction: Option<usize>) -> Response {
        self.handle(requests, transaction).await;
        decode(&mut self.socket.received.lock().unwrap())
    }

    /// Sends requests, and returns the response in full, as [`crate::Connection::exchange`] does.
    pub async fn exchange(&mut self, requests: Vec<Request>) -> crate::Response {
        self.handle(requests, None).await;
        let mut response = crate::Response::default();
        while let Some((kind, body)) = split_message(&mut self.socket.received.lock().unwrap()) {
            response.add(kind, body);
        }
        response
    }

    /// Runs statements in the simple protocol, and returns the response in full.
    pub async fn query(&mut self, sql: &str) -> crate::Response {
        self.exchange(vec![query(sql)]).await
    }

    async fn handle(&mut self, requests: Vec<Request>, transaction: Option<usize>) {
        let (mut requests, cluster) = (requests.into_iter().peekable(), &self.socket.cluster);
        while let Some(request) = requests.next() {
            let precedes_sync = matches!(requests.peek(), Some(Request::Sync));
            let mut handled = pin!(self.session.handle(request, precedes_sync));
            let handled = poll_fn(|context| {
                cluster.state().running = transaction;
                let poll = handled.as_mut().poll(context);
                cluster.state().running = None;
                poll
            });
            handled.await.expect("the session goes on");
        }
    }
}

fn request(kind: Kind, body: String) -> Request {
    Request::decode(kind, body.into())
}

pub fn query(sql: &str) -> Request {
    Request::Query(sql.into())
}

pub fn parse(statement: &str, sql: &str) -> Request {
    request(Kind::Parse, format!("{statement}\0{sql}\0\0\0"))
}

pub fn bind(portal: &str, statement: &str) -> Request {
    request(Kind::Bind, format!("{portal}\0{statement}\0\0\0\0\0\0\0"))
}

pub fn execute(portal: &str) -> Request {
    request(Kind::Execute, format!("{portal}\0\0\0\0\0"))
}

#[cfg(test)]
pub fn execute_one_row(portal: &str) -> Request {
    request(Kind::Execute, format!("{portal}\0\0\0\0\x01"))
}

pub fn sync() -> Request {
    Request::Sync
}

fn decode(received: &mut BytesMut) -> Response {
    let (mut lines, mut failure) = (Vec::new(), None);
    while let Some(message) = Message::parse(received).unwrap() {
        match message {
            Message::DataRow(row) => {
                let text = |range: Option<_>| {
                    range.map_or("NULL".into(), |range| String::from_utf8_lossy(&row.buffer()[range]))
                };
                let values: Vec<_> = row
                    .ranges()
                    .map(|range: Option<std::ops::Range<usize>>| Ok(text(range)))
                    .collect()
                    .unwrap();
                lines.push(values.join("|"));
            }
            Message::CommandComplete(body) => lines.push(body.tag().unwrap().to_owned()),
            Message::NotificationResponse(body) => {
                lines.push(format!("{}: {}", body.channel().unwrap(), body.message().unwrap()));
            }
            Message::ErrorResponse(body) => {
                let field = |kind| {
                    let field = body.fields().find(|field| Ok(field.type_() == kind)).unwrap().unwrap();
                    String::from_utf8_lossy(field.value_bytes()).into_owned()
                };
                let state = field(b'C');
                assert!(!state.starts_with("XX"), "{state}: {}", field(b'M'));
                failure = Some(state);
            }
            _ => {}
        }
    }
    failure.map_or(Response::Done(lines), Response::Failed)
}

fn cancelled() -> Error {
    error!(QUERY_CANCELED, "canceling statement due to user request")
}

impl sql_session::Client for Socket {
    fn now(&self) -> Timestamp {
        Timestamp(START + i64::try_from(self.cluster.clock.now().as_micros()).unwrap())
    }

    fn poll_send(&self, _: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.received.lock().unwrap().extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn start_statement(&self, timeout: Option<Duration>) {
        let at_random = || self.cluster.fault(0.02).then(|| self.cluster.up_to(20));
        let after = self.next_cancel.lock().unwrap().take().or_else(at_random);
        let timeout = timeout.filter(|_| self.has_timeouts && after.is_none());
        *self.timeout.lock().unwrap() = timeout;
        let after = after.or(timeout);
        *self.cancel.lock().unwrap() = after.map(|after| self.cluster.clock.now() + after);
    }

    fn lift_timeout(&self) {
        if self.has_timeouts {
            *self.cancel.lock().unwrap() = None;
        }
    }

    fn renew_timeout(&self) {
        if let (Some(timeout), Some(cancel)) =
            (*self.timeout.lock().unwrap(), &mut *self.cancel.lock().unwrap())
        {
            *cancel = self.cluster.clock.now() + timeout;
        }
    }

    fn is_stopping(&self) -> bool {
        false
    }

    fn note(&self, event: Event) {
        self.cluster.state().replays += usize::from(matches!(event, Event::Replay));
    }

    fn poll_interrupt(&self, context: &mut Context<'_>) -> Poll<Error> {
        self.waker.register(context.waker());
        let mut cancel = self.cancel.lock().unwrap();
        ready!(cancel.map_or(Poll::Pending, |time| self.cluster.clock.poll_until(time, context)));
        *cancel = None;
        Poll::Ready(cancelled())
    }

    fn check_interrupt(&self) -> Result<()> {
        let now = self.cluster.clock.now();
        self.cancel.lock().unwrap().take_if(|time| *time <= now).map_or(Ok(()), |_| Err(cancelled()))
    }

    fn signal(&self, signal: Signal) {
        self.signals.lock().unwrap().push(signal);
        self.waker.wake();
        *self.timeout.lock().unwrap() = None;
        *self.cancel.lock().unwrap() = Some(self.cluster.clock.now());
    }

    fn sleep(&self, duration: Duration) -> Pause {
        let (cluster, until) = (self.cluster.clone(), self.cluster.clock.now() + duration);
        Box::pin(poll_fn(move |context| cluster.clock.poll_until(until, context)))
    }

    fn yield_now(&self) -> Pause {
        if self.has_timeouts {
            return self.sleep(TURN);
        }
        let mut has_yielded = false;
        Box::pin(poll_fn(move |context| {
            if std::mem::replace(&mut has_yielded, true) {
                return Poll::Ready(());
            }
            context.waker().wake_by_ref();
            Poll::Pending
        }))
    }

    fn block(&self, work: &mut dyn FnMut()) {
        work();
    }
}
