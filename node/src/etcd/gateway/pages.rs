//! The pages for probes. As in etcd, they need no rights.

use serde_json::json;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::ALLOW;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderValue, Method, Response, StatusCode};

use super::{JSON, respond};
use crate::etcd::cluster::short_of_space;
use crate::etcd::{Etcd, VERSION, errors};

const TEXT: &str = "text/plain; charset=utf-8";

/// The checks of `/livez` and of `/readyz`.
const PROBES: [(&str, &[Check]); 2] = [
    ("/livez", &[Check::SerializableRead]),
    ("/readyz", &[Check::SerializableRead, Check::LinearizableRead, Check::NonLearner]),
];

pub(super) enum Page {
    Version,
    Health,
    Probe(&'static [Check]),
}

#[derive(Clone, Copy)]
pub(super) enum Check {
    SerializableRead,
    LinearizableRead,
    NonLearner,
}

impl Page {
    pub(super) fn at(path: &str) -> Option<Self> {
        match path {
            "/version" => Some(Self::Version),
            "/health" => Some(Self::Health),
            _ => PROBES.iter().find_map(|(probe, checks)| match path.strip_prefix(probe)? {
                "" => Some(Self::Probe(checks)),
                name => {
                    let check = checks.iter().find(|check| name.strip_prefix('/') == Some(check.name()))?;
                    Some(Self::Probe(std::slice::from_ref(check)))
                }
            }),
        }
    }

    pub(super) async fn show(self, etcd: &Etcd, request: Parts) -> Response<Body> {
        if request.method != Method::GET {
            let mut refused = respond(StatusCode::METHOD_NOT_ALLOWED, TEXT, "Method Not Allowed\n");
            refused.headers_mut().insert(ALLOW, HeaderValue::from_static("GET"));
            return refused;
        }
        let query: Vec<_> = request.uri.query().unwrap_or_default().split('&').collect();
        let status = |is_well| if is_well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        match self {
            Self::Version => {
                // In the order of etcd, for scripts that cut the text.
                let versions = format!(
                    r#"{{"etcdserver":"{VERSION}","etcdcluster":"{VERSION}","storage":"{VERSION}"}}"#
                );
                respond(StatusCode::OK, JSON, versions)
            }
            Self::Health => {
                let reason = health(etcd, &query).await.err();
                let is_well = reason.is_none();
                let health = json!({"health": is_well.to_string(), "reason": reason.unwrap_or_default()});
                respond(status(is_well), JSON, health.to_string())
            }
            Self::Probe(checks) => {
                let (is_well, report) = probe(etcd, checks, &query).await;
                respond(status(is_well), TEXT, report)
            }
        }
    }
}

/// Returns why the node is not healthy.
async fn health(etcd: &Etcd, query: &[&str]) -> Result<(), String> {
    let is_short = async || {
        etcd.node_status().await.is_ok_and(|(node, first)| !short_of_space(&node, &first).is_empty())
    };
    if !query.contains(&"exclude=NOSPACE") && is_short().await {
        return Err("ALARM NOSPACE".into());
    }
    let check = if query.contains(&"serializable=true") {
        Check::SerializableRead
    } else if etcd.0.node.handle.applied.etcd().has_leader() {
        Check::LinearizableRead
    } else {
        return Err("RAFT NO LEADER".into());
    };
    check.run(etcd).await.map_err(|error| format!("RANGE ERROR:{}", error.message()))
}

/// Returns whether the checks pass, and the report.
async fn probe(etcd: &Etcd, checks: &[Check], query: &[&str]) -> (bool, String) {
    let (mut is_well, mut report) = (true, String::new());
    for (check, name) in checks.iter().map(|check| (check, check.name())) {
        if !query.iter().any(|part| part.strip_prefix("exclude=") == Some(name)) {
            let result = check.run(etcd).await;
            is_well &= result.is_ok();
            report += &match result {
                Ok(()) => format!("[+]{name} ok\n"),
                Err(error) => format!("[-]{name} failed: {}\n", error.message()),
            };
        }
    }
    if is_well {
        let is_verbose = query.iter().any(|part| part.split('=').next() == Some("verbose"));
        report = format!("{}ok\n", if is_verbose { &report } else { "" });
    }
    (is_well, report)
}

impl Check {
    fn name(self) -> &'static str {
        match self {
            Self::SerializableRead => "serializable_read",
            Self::LinearizableRead => "linearizable_read",
            Self::NonLearner => "non_learner",
        }
    }

    async fn run(self, etcd: &Etcd) -> Result<(), Status> {
        let own = &etcd.0;
        let readers = match self {
            Self::SerializableRead => &own.serializable,
            // A probe should not have to wait for what is known.
            Self::LinearizableRead if !own.node.handle.applied.etcd().has_leader() => {
                return Err(errors::no_leader());
            }
            Self::LinearizableRead => &own.linearizable,
            Self::NonLearner => {
                let raft = etcd.node_status().await?.1.raft;
                let is_voter = raft.configuration.is_voter(raft.node);
                return if is_voter { Ok(()) } else { Err(Status::unavailable("not supported for learner")) };
            }
        };
        let reader = timeout(own.node.timeout, readers.next()).await.map_err(|_| errors::timed_out())?;
        reader.map(drop).map_err(|error| errors::of_request(&error))
    }
}
