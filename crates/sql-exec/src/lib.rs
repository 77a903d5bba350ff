//! Runs the plans of queries and writes.
