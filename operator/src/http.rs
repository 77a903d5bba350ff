//! The HTTP endpoints `/metrics`, `/livez` and `/readyz`.

use std::io;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use tokio::net::TcpListener;

use crate::metrics::Metrics;
use crate::readiness::Readiness;

/// The sources of the endpoints.
#[derive(Clone, Debug)]
pub struct Shown {
    /// The metrics.
    pub metrics: Arc<Metrics>,
    /// Whether the operator is working, or ready to take over.
    pub readiness: Arc<Readiness>,
}

/// Serves the endpoints until the runtime ends.
///
/// # Errors
/// Fails if the socket does.
pub async fn serve(listener: TcpListener, shown: Shown) -> io::Result<()> {
    let routes = Router::new()
        // A response proves that the runtime makes progress. If the API server is out of reach, the election ends the
        // process.
        .route("/livez", get(async || "live\n"))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(shown);
    axum::serve(listener, routes).await
}

async fn readyz(State(shown): State<Shown>) -> Response {
    match shown.readiness.missing() {
        missing if missing.is_empty() => "ready\n".into_response(),
        missing => (StatusCode::SERVICE_UNAVAILABLE, format!("waiting for: {}\n", missing.join(", ")))
            .into_response(),
    }
}

async fn metrics(State(shown): State<Shown>) -> Response {
    match shown.metrics.page() {
        Ok(page) => {
            let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
            ([(header::CONTENT_TYPE, kind)], page).into_response()
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}
