//! The relations, types and settings that only PostgreSQL has. To say that they do not exist would be a different answer.

use sql_catalog::PG_CATALOG;
use sql_types::{Error, Oid, error};

const CATALOGS: &str = "\
    pg_aggregate pg_aios pg_amop pg_amproc pg_authid pg_available_extension_versions \
    pg_backend_memory_contexts pg_cast pg_config pg_conversion pg_cursors pg_file_settings pg_group \
    pg_hba_file_rules pg_ident_file_mappings pg_init_privs pg_largeobject pg_operator pg_opfamily \
    pg_parameter_acl pg_replication_origin pg_replication_origin_status pg_replication_slots pg_seclabels \
    pg_shadow pg_shdepend pg_shmem_allocations pg_shmem_allocations_numa pg_shseclabel \
    pg_stat_all_indexes pg_stat_all_tables pg_stat_archiver pg_stat_bgwriter pg_stat_checkpointer \
    pg_stat_database pg_stat_database_conflicts pg_stat_gssapi pg_stat_io pg_stat_progress_analyze \
    pg_stat_progress_basebackup pg_stat_progress_cluster pg_stat_progress_copy \
    pg_stat_progress_create_index pg_stat_progress_vacuum pg_stat_recovery_prefetch pg_stat_replication \
    pg_stat_replication_slots pg_stat_slru pg_stat_ssl pg_stat_subscription pg_stat_subscription_stats \
    pg_stat_sys_indexes pg_stat_sys_tables pg_stat_user_functions pg_stat_user_indexes pg_stat_user_tables \
    pg_stat_wal pg_stat_wal_receiver pg_stat_xact_all_tables pg_stat_xact_sys_tables \
    pg_stat_xact_user_functions pg_stat_xact_user_tables pg_statio_all_indexes pg_statio_all_sequences \
    pg_statio_all_tables pg_statio_sys_indexes pg_statio_sys_sequences pg_statio_sys_tables \
    pg_statio_user_indexes pg_statio_user_sequences pg_statio_user_tables pg_statistic \
    pg_statistic_ext_data pg_stats pg_stats_ext pg_stats_ext_exprs pg_subscription_rel pg_timezone_abbrevs \
    pg_timezone_names pg_transform pg_ts_config pg_ts_config_map pg_ts_dict pg_ts_parser pg_ts_template \
    pg_user_mapping pg_user_mappings pg_wait_events";

const INFORMATION_SCHEMA: &str = "\
    administrable_role_authorizations applicable_roles attributes character_sets \
    check_constraint_routine_usage collation_character_set_applicability collations column_column_usage \
    column_domain_usage column_options column_privileges column_udt_usage data_type_privileges \
    domain_udt_usage element_types enabled_roles foreign_data_wrapper_options foreign_data_wrappers \
    foreign_server_options foreign_servers foreign_table_options foreign_tables \
    information_schema_catalog_name parameters role_column_grants role_routine_grants role_table_grants \
    role_udt_grants role_usage_grants routine_column_usage routine_privileges routine_routine_usage \
    routine_sequence_usage routine_table_usage routines sql_features sql_implementation_info sql_parts \
    sql_sizing table_privileges transforms triggered_update_columns udt_privileges usage_privileges \
    user_defined_types user_mapping_options user_mappings view_column_usage view_routine_usage \
    view_table_usage";

/// The types of `information_schema`.
pub(crate) const DOMAINS: [&str; 5] =
    ["cardinal_number", "character_data", "sql_identifier", "time_stamp", "yes_or_no"];

const TYPES: &str = "\
    aclitem any anyarray anycompatible anycompatiblearray anycompatiblemultirange anycompatiblenonarray \
    anycompatiblerange anyelement anyenum anymultirange anynonarray anyrange bit box cid circle \
    cstring datemultirange daterange event_trigger fdw_handler gtsvector index_am_handler \
    int4multirange int4range int8multirange int8range internal jsonpath language_handler line lseg macaddr \
    macaddr8 money nummultirange numrange path pg_brin_bloom_summary pg_brin_minmax_multi_summary \
    pg_ddl_command pg_dependencies pg_lsn pg_mcv_list pg_ndistinct pg_node_tree pg_snapshot point polygon \
    refcursor regcollation regconfig regdictionary regoper regoperator regprocedure regrole \
    table_am_handler tid timetz trigger tsm_handler tsmultirange tsquery tsrange tstzmultirange tstzrange \
    tsvector txid_snapshot varbit xid xid8 xml";

/// Returns whether only PostgreSQL has this relation in `pg_catalog` or in `information_schema`.
pub(crate) fn is_relation(schema: Oid, name: &str) -> bool {
    let names = if schema == PG_CATALOG { CATALOGS } else { INFORMATION_SCHEMA };
    names.split(' ').any(|known| known == name)
}

/// Returns whether only PostgreSQL has this type.
pub(crate) fn is_type(name: &str) -> bool {
    TYPES.split(' ').any(|known| known == name)
}

/// The names of all settings of PostgreSQL, in lower case.
const SETTINGS: &str = include_str!("settings.txt");

/// Returns the error for a setting that the session does not have. It is `0A000` if PostgreSQL has it.
#[must_use]
pub fn missing_setting(name: &str) -> Error {
    if SETTINGS.split_whitespace().any(|known| known.eq_ignore_ascii_case(name)) {
        return Error::unsupported(format!("the setting \"{name}\""));
    }
    error!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"")
}
