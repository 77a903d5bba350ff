//! Tests of one range: each rule by itself, then random histories against a naive model.

mod access;
mod apply;
mod conditions;
mod fixture;
mod garbage;
mod history;
mod intents;
mod load;
mod model;
mod operations;
mod overlay;
mod prescans;
mod random;
mod read;
mod sessions;
mod terms;
mod tombstones;
