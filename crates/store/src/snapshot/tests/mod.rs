//! Tests of snapshots: each rule by itself, then random transfers with crashes on both sides.

pub(crate) mod fixture;
mod installing;
mod receiving;
mod released;
mod sending;
mod transfers;
