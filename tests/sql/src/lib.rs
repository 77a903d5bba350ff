//! Tests of SQL against PostgreSQL, its clients and a simulated store.
