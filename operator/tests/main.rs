//! Tests of the operator, its resources and its chart that need no Kubernetes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod chart;
mod crd;
mod objects;
mod pass;
mod restricted;
