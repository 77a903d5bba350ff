//! Tests of snapshots: each rule by itself, then random transfers with crashes on both sides.

pub(crate) mod fixture;
mod installing;
mod manifest;
mod manifest_encoder;
mod receiving;
mod released;
mod sending;
mod transfers;
