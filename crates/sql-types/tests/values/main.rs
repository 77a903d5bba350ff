//! Tests of the encodings of values. What PostgreSQL can confirm is compared with it in `tests/sql`.

#![cfg(test)]

mod protocol;
mod samples;
mod stored;
