//! The metrics, and the HTTP endpoints `/metrics`, `/livez` and `/readyz`. `docs/reference/metrics.md` lists them.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Metric, Registry};
use sql_catalog::Catalog;
use sql_session::Event;
use sql_spill::Scratch;
use sql_types::Budget;
use tokio::net::TcpListener;

pub struct Metrics {
    registry: Registry,
    budget: Budget,
    scratch: Scratch,
    pub ready: Gauge,
    pub connections: Gauge,
    pub request_seconds: Histogram,
    commits: Counter,
    rollbacks: Counter,
    replays: Counter,
    errors: Family<[(&'static str, &'static str); 1], Counter>,
    memory: Gauge,
    cluster_up: Gauge,
    builds: Gauge,
    scratch_bytes: Gauge,
    pub large_commit: Gauge,
}

fn add<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
    registry.register(name, help, metric.clone());
    metric
}

fn number(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}

impl Metrics {
    pub fn new(budget: Budget, scratch: Scratch, connections: usize) -> Self {
        let mut registry = Registry::with_prefix("kvcluster_sql");
        let mut gauge = |name, help| add(&mut registry, name, help, Gauge::default());
        gauge("connections_limit", "Most sessions").set(number(connections));
        gauge("memory_limit_bytes", "Memory that all sessions may use").set(number(budget.limit()));
        gauge("scratch_limit_bytes", "Scratch space that all sessions may use")
            .set(number(scratch.limits().bytes));
        let [ready, connections, memory, cluster_up, builds, scratch_bytes, large_commit] = [
            ("ready", "1 if the gateway accepts clients"),
            ("connections", "Open sessions"),
            ("memory_bytes", "Memory that sessions use"),
            ("cluster_up", "1 if the last read of the catalog has succeeded"),
            ("builds", "Indexes, views and constraints that are being built"),
            ("scratch_bytes", "Scratch space that sessions use"),
            ("large_commit", "1 while the gateway commits a large transaction"),
        ]
        .map(|(name, help)| gauge(name, help));
        let [commits, rollbacks, replays] = [
            ("commits", "Transactions that have committed"),
            ("rollbacks", "Transactions that were rolled back"),
            ("replays", "Times that a transaction ran again after a conflict"),
        ]
        .map(|(name, help)| add(&mut registry, name, help, Counter::default()));
        let errors = add(&mut registry, "errors", "Errors sent to clients", Family::default());
        let seconds = Histogram::new(exponential_buckets(0.000_25, 2.0, 18));
        let request_seconds =
            add(&mut registry, "request_seconds", "Time to answer a query or a batch", seconds);
        Self {
            registry,
            budget,
            scratch,
            ready,
            connections,
            request_seconds,
            commits,
            rollbacks,
            replays,
            errors,
            memory,
            cluster_up,
            builds,
            scratch_bytes,
            large_commit,
        }
    }

    pub fn note(&self, event: Event) {
        match event {
            Event::Commit => self.commits.inc(),
            Event::Rollback => self.rollbacks.inc(),
            Event::Replay => self.replays.inc(),
            Event::Error(state) => self.errors.get_or_create(&[("sqlstate", state.0)]).inc(),
        };
    }

    /// Notes the present catalog, or that it cannot be read.
    pub fn saw(&self, catalog: Option<&Catalog>) {
        self.cluster_up.set(catalog.is_some().into());
        if let Some(catalog) = catalog {
            self.builds.set(number(catalog.builds().count()));
        }
    }
}

/// Serves the endpoints until the runtime ends. Readiness does not depend on the cluster, because a gateway that says why
/// it fails serves clients better than none.
pub async fn serve(listener: TcpListener, metrics: Arc<Metrics>) {
    let ready = async |State(metrics): State<Arc<Metrics>>| match metrics.ready.get() {
        0 => (StatusCode::SERVICE_UNAVAILABLE, "starting or stopping\n"),
        _ => (StatusCode::OK, "ready\n"),
    };
    let routes = Router::new().route("/livez", get(async || "live\n")).route("/readyz", get(ready));
    if let Err(error) = axum::serve(listener, routes.route("/metrics", get(page)).with_state(metrics)).await {
        tracing::error!(%error, "cannot serve metrics");
    }
}

async fn page(State(metrics): State<Arc<Metrics>>) -> Response {
    metrics.memory.set(number(metrics.budget.used()));
    metrics.scratch_bytes.set(number(metrics.scratch.used()));
    let mut page = String::new();
    match encode(&mut page, &metrics.registry) {
        Ok(()) => {
            ([(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")], page)
                .into_response()
        }
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}
