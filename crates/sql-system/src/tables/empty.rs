//! The catalogs of features that do not exist here. They have no rows, but clients join them.

use crate::SystemTable;
use crate::table::table;

pub(super) static TABLES: &[SystemTable] = &[
    table!("pg_available_extensions", 12081, {
        name: NAME, default_version: TEXT, installed_version: TEXT, comment: TEXT,
    }),
    table!("pg_default_acl", 826, {
        oid: OID, defaclrole: OID, defaclnamespace: OID, defaclobjtype: CHAR, defaclacl: [TEXT],
    }),
    table!("pg_event_trigger", 3466, {
        oid: OID, evtname: NAME, evtevent: NAME, evtowner: OID, evtfoid: OID, evtenabled: CHAR,
        evttags: [TEXT],
    }),
    table!("pg_extension", 3079, {
        oid: OID, extname: NAME, extowner: OID, extnamespace: OID, extrelocatable: BOOL, extversion: TEXT,
        extconfig: [OID], extcondition: [TEXT],
    }),
    table!("pg_foreign_data_wrapper", 2328, {
        oid: OID, fdwname: NAME, fdwowner: OID, fdwhandler: OID, fdwvalidator: OID, fdwacl: [TEXT],
        fdwoptions: [TEXT],
    }),
    table!("pg_foreign_server", 1417, {
        oid: OID, srvname: NAME, srvowner: OID, srvfdw: OID, srvtype: TEXT, srvversion: TEXT, srvacl: [TEXT],
        srvoptions: [TEXT],
    }),
    table!("pg_foreign_table", 3118, {
        ftrelid: OID, ftserver: OID, ftoptions: [TEXT],
    }),
    table!("pg_inherits", 2611, {
        inhrelid: OID, inhparent: OID, inhseqno: INT4, inhdetachpending: BOOL,
    }),
    table!("pg_largeobject_metadata", 2995, {
        oid: OID, lomowner: OID, lomacl: [TEXT],
    }),
    table!("pg_partitioned_table", 3350, {
        partrelid: OID, partstrat: CHAR, partnatts: INT2, partdefid: OID, partattrs: INT2VECTOR,
        partclass: OIDVECTOR, partcollation: OIDVECTOR, partexprs: TEXT,
    }),
    table!("pg_policies", 12018, {
        schemaname: NAME, tablename: NAME, policyname: NAME, permissive: TEXT, roles: [NAME], cmd: TEXT,
        qual: TEXT, with_check: TEXT,
    }),
    table!("pg_policy", 3256, {
        oid: OID, polname: NAME, polrelid: OID, polcmd: CHAR, polpermissive: BOOL, polroles: [OID],
        polqual: TEXT, polwithcheck: TEXT,
    }),
    table!("pg_prepared_xacts", 12090, {
        transaction: OID, gid: TEXT, prepared: TIMESTAMPTZ, owner: NAME, database: NAME,
    }),
    table!("pg_publication", 6104, {
        oid: OID, pubname: NAME, pubowner: OID, puballtables: BOOL, pubinsert: BOOL, pubupdate: BOOL,
        pubdelete: BOOL, pubtruncate: BOOL, pubviaroot: BOOL, pubgencols: CHAR,
    }),
    table!("pg_publication_namespace", 6237, {
        oid: OID, pnpubid: OID, pnnspid: OID,
    }),
    table!("pg_publication_rel", 6106, {
        oid: OID, prpubid: OID, prrelid: OID, prqual: TEXT, prattrs: INT2VECTOR,
    }),
    table!("pg_publication_tables", 12068, {
        pubname: NAME, schemaname: NAME, tablename: NAME, attnames: [NAME], rowfilter: TEXT,
    }),
    table!("pg_range", 3541, {
        rngtypid: OID, rngsubtype: OID, rngmultitypid: OID, rngcollation: OID, rngsubopc: OID,
        rngcanonical: REGPROC, rngsubdiff: REGPROC,
    }),
    table!("pg_rules", 12023, {
        schemaname: NAME, tablename: NAME, rulename: NAME, definition: TEXT,
    }),
    table!("pg_seclabel", 3596, {
        objoid: OID, classoid: OID, objsubid: INT4, provider: TEXT, label: TEXT,
    }),
    table!("pg_statistic_ext", 3381, {
        oid: OID, stxrelid: OID, stxname: NAME, stxnamespace: OID, stxowner: OID, stxkeys: INT2VECTOR,
        stxstattarget: INT2, stxkind: [CHAR], stxexprs: TEXT,
    }),
    table!("pg_subscription", 6100, {
        oid: OID, subdbid: OID, subskiplsn: TEXT, subname: NAME, subowner: OID, subenabled: BOOL,
        subbinary: BOOL, substream: CHAR, subtwophasestate: CHAR, subdisableonerr: BOOL,
        subpasswordrequired: BOOL, subrunasowner: BOOL, subfailover: BOOL, subconninfo: TEXT,
        subslotname: NAME, subsynccommit: TEXT, subpublications: [TEXT], suborigin: TEXT,
    }),
    table!("pg_trigger", 2620, {
        oid: OID, tgrelid: OID, tgparentid: OID, tgname: NAME, tgfoid: OID, tgtype: INT2, tgenabled: CHAR,
        tgisinternal: BOOL, tgconstrrelid: OID, tgconstrindid: OID, tgconstraint: OID, tgdeferrable: BOOL,
        tginitdeferred: BOOL, tgnargs: INT2, tgattr: INT2VECTOR, tgargs: BYTEA, tgqual: TEXT,
        tgoldtable: NAME, tgnewtable: NAME,
    }),
    table!("domain_constraints", 13431, {
        constraint_catalog: NAME, constraint_schema: NAME, constraint_name: NAME, domain_catalog: NAME,
        domain_schema: NAME, domain_name: NAME, is_deferrable: YES_OR_NO, initially_deferred: YES_OR_NO,
    }),
    table!("domains", 13440, {
        domain_catalog: NAME, domain_schema: NAME, domain_name: NAME, data_type: VARCHAR,
        character_maximum_length: INT4, character_octet_length: INT4, character_set_catalog: NAME,
        character_set_schema: NAME, character_set_name: NAME, collation_catalog: NAME, collation_schema: NAME,
        collation_name: NAME, numeric_precision: INT4, numeric_precision_radix: INT4, numeric_scale: INT4,
        datetime_precision: INT4, interval_type: VARCHAR, interval_precision: INT4, domain_default: VARCHAR,
        udt_catalog: NAME, udt_schema: NAME, udt_name: NAME, scope_catalog: NAME, scope_schema: NAME,
        scope_name: NAME, maximum_cardinality: INT4, dtd_identifier: NAME,
    }),
    table!("triggers", 13560, {
        trigger_catalog: NAME, trigger_schema: NAME, trigger_name: NAME, event_manipulation: VARCHAR,
        event_object_catalog: NAME, event_object_schema: NAME, event_object_table: NAME, action_order: INT4,
        action_condition: VARCHAR, action_statement: VARCHAR, action_orientation: VARCHAR,
        action_timing: VARCHAR, action_reference_old_table: NAME, action_reference_new_table: NAME,
        action_reference_old_row: NAME, action_reference_new_row: NAME, created: TIMESTAMPTZ,
    }),
];
