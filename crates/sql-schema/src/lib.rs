//! Runs schema changes, and the jobs that they leave.
