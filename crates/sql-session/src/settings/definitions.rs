//! The settings that exist.

use super::kind::{Kind, Unit};

/// A built-in setting.
#[derive(Clone, Copy)]
pub(super) struct Definition {
    pub name: &'static str,
    /// Its first value, as `SHOW` spells it.
    pub default: &'static str,
    pub kind: Kind,
    /// Whether other values than the default are refused, because they would have no effect here.
    pub is_pinned: bool,
}

const fn free(name: &'static str, default: &'static str, kind: Kind) -> Definition {
    Definition { name, default, kind, is_pinned: false }
}

const fn pinned(name: &'static str, default: &'static str, kind: Kind) -> Definition {
    Definition { name, default, kind, is_pinned: true }
}

const fn constant(name: &'static str, value: &'static str) -> Definition {
    free(name, value, Kind::Constant)
}

const fn count(min: i32, max: i32) -> Kind {
    Kind::Integer { min, max, unit: None }
}

const fn kilobytes(min: i32) -> Kind {
    Kind::Integer { min, max: i32::MAX, unit: Some(Unit::Kilobytes) }
}

pub(super) const TIMEOUT: Kind = Kind::Integer { min: 0, max: i32::MAX, unit: Some(Unit::Milliseconds) };
const ISOLATION: Kind =
    Kind::Choice(&["serializable", "repeatable read", "read committed", "read uncommitted"]);
const LEVEL: Kind = Kind::Choice(&[
    "debug5", "debug4", "debug3", "debug2", "debug1", "log", "info", "notice", "warning", "error",
]);

/// The settings that clients are told about whenever they change.
pub(super) const REPORTED: [&str; 15] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "scram_iterations",
    "search_path",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "TimeZone",
];

pub(super) static DEFINITIONS: &[Definition] = &[
    // These have their effect.
    free("application_name", "", Kind::Label),
    free("client_encoding", "UTF8", Kind::Encoding),
    free("client_min_messages", "notice", LEVEL),
    free("deadlock_timeout", "1s", Kind::Integer { min: 1, max: i32::MAX, unit: Some(Unit::Milliseconds) }),
    free("default_transaction_deferrable", "off", Kind::Bool),
    free("default_transaction_isolation", "read committed", ISOLATION),
    free("default_transaction_read_only", "off", Kind::Bool),
    free("extra_float_digits", "1", count(-15, 3)),
    free("idle_in_transaction_session_timeout", "0", TIMEOUT),
    free("idle_session_timeout", "0", TIMEOUT),
    free(
        "IntervalStyle",
        "postgres",
        Kind::Choice(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]),
    ),
    free("kv.minimum_isolation", "serializable", ISOLATION),
    free("lock_timeout", "0", TIMEOUT),
    free("search_path", "\"$user\", public", Kind::Schemas),
    free("statement_timeout", "5min", TIMEOUT),
    free("TimeZone", "UTC", Kind::TimeZone),
    free("transaction_deferrable", "off", Kind::Bool),
    free("transaction_isolation", "read committed", ISOLATION),
    free("transaction_read_only", "off", Kind::Bool),
    // These would change results.
    pinned("array_nulls", "on", Kind::Bool),
    pinned("backslash_quote", "safe_encoding", Kind::Choice(&["safe_encoding", "on", "off"])),
    pinned("bytea_output", "hex", Kind::Choice(&["escape", "hex"])),
    pinned("DateStyle", "ISO, MDY", Kind::DateStyle),
    pinned("default_table_access_method", "heap", Kind::Text),
    pinned("default_tablespace", "", Kind::Text),
    pinned("default_with_oids", "off", Kind::Bool),
    pinned("exit_on_error", "off", Kind::Bool),
    pinned("lc_messages", "C", Kind::Locale),
    pinned("lc_monetary", "C", Kind::Locale),
    pinned("lc_numeric", "C", Kind::Locale),
    pinned("lc_time", "C", Kind::Locale),
    pinned("quote_all_identifiers", "off", Kind::Bool),
    free("role", "none", Kind::Text),
    pinned("session_authorization", "", Kind::Text),
    pinned("session_replication_role", "origin", Kind::Choice(&["origin", "replica", "local"])),
    pinned("standard_conforming_strings", "on", Kind::Bool),
    pinned("temp_tablespaces", "", Kind::Text),
    pinned("timezone_abbreviations", "Default", Kind::Text),
    pinned("transaction_timeout", "0", TIMEOUT),
    pinned("transform_null_equals", "off", Kind::Bool),
    // These are hints, or concern only what is refused anyway.
    free("check_function_bodies", "on", Kind::Bool),
    free("client_connection_check_interval", "0", TIMEOUT),
    free("constraint_exclusion", "partition", Kind::Choice(&["partition", "on", "off"])),
    free("cpu_index_tuple_cost", "0.005", Kind::Cost),
    free("cpu_operator_cost", "0.0025", Kind::Cost),
    free("cpu_tuple_cost", "0.01", Kind::Cost),
    free("cursor_tuple_fraction", "0.1", Kind::Cost),
    free("default_statistics_target", "100", count(1, 10_000)),
    free("default_text_search_config", "pg_catalog.english", Kind::Text),
    free("default_toast_compression", "pglz", Kind::Choice(&["pglz", "lz4"])),
    free("effective_cache_size", "4GB", kilobytes(8)),
    free("enable_bitmapscan", "on", Kind::Bool),
    free("enable_hashagg", "on", Kind::Bool),
    free("enable_hashjoin", "on", Kind::Bool),
    free("enable_incremental_sort", "on", Kind::Bool),
    free("enable_indexonlyscan", "on", Kind::Bool),
    free("enable_indexscan", "on", Kind::Bool),
    free("enable_material", "on", Kind::Bool),
    free("enable_memoize", "on", Kind::Bool),
    free("enable_mergejoin", "on", Kind::Bool),
    free("enable_nestloop", "on", Kind::Bool),
    free("enable_partition_pruning", "on", Kind::Bool),
    free("enable_seqscan", "on", Kind::Bool),
    free("enable_sort", "on", Kind::Bool),
    free("enable_tidscan", "on", Kind::Bool),
    free("escape_string_warning", "on", Kind::Bool),
    free("from_collapse_limit", "8", count(1, i32::MAX)),
    free("geqo", "on", Kind::Bool),
    free("jit", "on", Kind::Bool),
    free("join_collapse_limit", "8", count(1, i32::MAX)),
    free(
        "log_min_duration_statement",
        "-1",
        Kind::Integer { min: -1, max: i32::MAX, unit: Some(Unit::Milliseconds) },
    ),
    free("log_statement", "none", Kind::Choice(&["none", "ddl", "mod", "all"])),
    free("maintenance_work_mem", "64MB", kilobytes(64)),
    free("max_parallel_maintenance_workers", "2", count(0, 1024)),
    free("max_parallel_workers", "8", count(0, 1024)),
    free("max_parallel_workers_per_gather", "2", count(0, 1024)),
    free("password_encryption", "scram-sha-256", Kind::Choice(&["md5", "scram-sha-256"])),
    free("plan_cache_mode", "auto", Kind::Choice(&["auto", "force_generic_plan", "force_custom_plan"])),
    free("random_page_cost", "4", Kind::Cost),
    free("row_security", "on", Kind::Bool),
    free("scram_iterations", "4096", count(1, i32::MAX)),
    free("seq_page_cost", "1", Kind::Cost),
    free("synchronize_seqscans", "on", Kind::Bool),
    free("synchronous_commit", "on", Kind::Choice(&["local", "remote_write", "remote_apply", "on", "off"])),
    free("tcp_keepalives_count", "0", count(0, i32::MAX)),
    free("tcp_keepalives_idle", "0", count(0, i32::MAX)),
    free("tcp_keepalives_interval", "0", count(0, i32::MAX)),
    free("temp_buffers", "8MB", kilobytes(800)),
    free("work_mem", "4MB", kilobytes(64)),
    free("xmlbinary", "base64", Kind::Choice(&["base64", "hex"])),
    free("xmloption", "content", Kind::Choice(&["content", "document"])),
    // These describe the server.
    constant("block_size", "8192"),
    constant("in_hot_standby", "off"),
    constant("integer_datetimes", "on"),
    constant("is_superuser", "on"),
    constant("max_connections", "100"),
    constant("max_function_args", "100"),
    constant("max_identifier_length", "63"),
    constant("max_index_keys", "32"),
    constant("max_prepared_transactions", "0"),
    constant("server_encoding", "UTF8"),
    constant("server_version", "18.0"),
    constant("server_version_num", "180000"),
    constant("ssl", "off"),
];

/// Returns the built-in setting with this name, in any case.
pub(super) fn find(name: &str) -> Option<&'static Definition> {
    DEFINITIONS.iter().find(|definition| definition.name.eq_ignore_ascii_case(name))
}
