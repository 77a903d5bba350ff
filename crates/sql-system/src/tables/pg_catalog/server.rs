//! What belongs to no database: roles, functions, and the state of the session.

use sql_catalog::{PG_CATALOG, SUPERUSER};
use sql_functions::{Body, SessionState, Topic, Volatility};
use sql_types::{Oid, Type, Value};

use super::{BTREE, DEFAULT_TABLESPACE, HEAP};
use crate::procedure::{PROCEDURES, support_function};
use crate::table::{NULL, table, vector};
use crate::{SystemTable, role};

const INTERNAL_LANGUAGE: Oid = 12;

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_tablespace", 1213, |_| for (id, name) in [(DEFAULT_TABLESPACE, "pg_default"), (1664, "pg_global")] => {
        oid: OID = id,
        spcname: NAME = name,
        spcowner: OID = SUPERUSER,
        spcacl: [TEXT] = NULL,
        spcoptions: [TEXT] = NULL,
    }),
    table!("pg_am", 2601, |_| for (id, name, handler) in [(HEAP, "heap", "heap_tableam"), (BTREE, "btree", "bt")] => {
        oid: OID = id,
        amname: NAME = name,
        amhandler: REGPROC = support_function(handler, "handler"),
        amtype: CHAR = if id == HEAP { 't' } else { 'i' },
    }),
    table!("pg_roles", 12000, |scope| for it in role::all(scope.environment) => {
        rolname: NAME = &it.name,
        rolsuper: BOOL = it.is_superuser,
        rolinherit: BOOL = true,
        rolcreaterole: BOOL = it.id == SUPERUSER,
        rolcreatedb: BOOL = it.creates_databases,
        rolcanlogin: BOOL = it.can_login,
        rolreplication: BOOL = it.id == SUPERUSER,
        rolconnlimit: INT4 = -1,
        rolpassword: TEXT = "********",
        rolvaliduntil: TIMESTAMPTZ = NULL,
        rolbypassrls: BOOL = it.id == SUPERUSER,
        rolconfig: [TEXT] = NULL,
        oid: OID = it.id,
    }),
    table!("pg_user", 12014, |scope| for it in role::all(scope.environment).into_iter().filter(|it| it.can_login) => {
        usename: NAME = &it.name,
        usesysid: OID = it.id,
        usecreatedb: BOOL = it.creates_databases,
        usesuper: BOOL = it.is_superuser,
        userepl: BOOL = it.id == SUPERUSER,
        usebypassrls: BOOL = it.id == SUPERUSER,
        passwd: TEXT = "********",
        valuntil: TIMESTAMPTZ = NULL,
        useconfig: [TEXT] = NULL,
    }),
    table!("pg_auth_members", 1261, |scope| for (member, group) in scope.catalog.roles().flat_map(|it| {
        it.member_of.iter().map(move |group| (it.id, *group))
    }) => {
        oid: OID = 0,
        roleid: OID = group,
        member: OID = member,
        grantor: OID = SUPERUSER,
        admin_option: BOOL = false,
        inherit_option: BOOL = true,
        set_option: BOOL = true,
    }),
    table!("pg_language", 2612, |_| for name in ["internal"] => {
        oid: OID = INTERNAL_LANGUAGE,
        lanname: NAME = name,
        lanowner: OID = SUPERUSER,
        lanispl: BOOL = false,
        lanpltrusted: BOOL = false,
        lanplcallfoid: OID = 0,
        laninline: OID = 0,
        lanvalidator: OID = 0,
        lanacl: [TEXT] = NULL,
    }),
    table!("pg_proc", 1255, |scope| for (it, body) in PROCEDURES.iter().filter(|it| scope.includes(it.id, it.name)).map(|it| {
        (it, it.function.map(|function| function.body))
    }) => {
        oid: OID = it.id,
        proname: NAME = it.name,
        pronamespace: OID = PG_CATALOG,
        proowner: OID = SUPERUSER,
        prolang: OID = INTERNAL_LANGUAGE,
        procost: FLOAT4 = 1_f32,
        prorows: FLOAT4 = if matches!(body, Some(Body::Set(_))) { 1000_f32 } else { 0.0 },
        provariadic: OID = it.function.filter(|function| function.variadic).and(it.parameters.last()).map_or(0, |&ty| ty),
        prosupport: REGPROC = 0,
        prokind: CHAR = if matches!(body, Some(Body::Aggregate(_))) { 'a' } else { 'f' },
        prosecdef: BOOL = false,
        proleakproof: BOOL = false,
        proisstrict: BOOL = it.function.is_none_or(|function| function.strict),
        proretset: BOOL = matches!(body, Some(Body::Set(_))),
        provolatile: CHAR = match it.function.map(|function| function.volatility) {
            None | Some(Volatility::Immutable) => 'i',
            Some(Volatility::Stable) => 's',
            Some(Volatility::Volatile) => 'v',
        },
        proparallel: CHAR = 's',
        pronargs: INT2 = it.parameters.len(),
        pronargdefaults: INT2 = 0,
        prorettype: OID = it.result,
        proargtypes: OIDVECTOR = vector(it.parameters.iter().copied()),
        proallargtypes: [OID] = NULL,
        proargmodes: [CHAR] = NULL,
        proargnames: [TEXT] = NULL,
        proargdefaults: TEXT = NULL,
        protrftypes: [OID] = NULL,
        prosrc: TEXT = it.name,
        probin: TEXT = NULL,
        prosqlbody: TEXT = NULL,
        proconfig: [TEXT] = NULL,
        proacl: [TEXT] = NULL,
    })
    .keyed_by(&["oid"]),
    table!("pg_settings", 12104, |scope| for setting in scope.environment.settings() => {
        name: TEXT = &setting.name,
        setting: TEXT = &setting.value,
        unit: TEXT = setting.unit,
        category: TEXT = NULL,
        short_desc: TEXT = NULL,
        extra_desc: TEXT = NULL,
        context: TEXT = NULL,
        vartype: TEXT = NULL,
        source: TEXT = if setting.value == setting.default { "default" } else { "session" },
        min_val: TEXT = NULL,
        max_val: TEXT = NULL,
        enumvals: [TEXT] = NULL,
        boot_val: TEXT = &setting.default,
        reset_val: TEXT = &setting.default,
        sourcefile: TEXT = NULL,
        sourceline: INT4 = NULL,
        pending_restart: BOOL = false,
    }),
    table!("pg_stat_activity", 12226, |scope| for (session, is_shown, waits) in scope.environment.sessions().into_iter().map(|(it, is_shown)| {
        let waits = is_shown && it.state != SessionState::Active;
        (it, is_shown, waits)
    }) => {
        datid: OID = session.database,
        datname: NAME = scope.catalog.database(session.database).ok().map(|database| &database.name),
        pid: INT4 = session.process_id,
        leader_pid: INT4 = NULL,
        usesysid: OID = session.role,
        usename: NAME = &session.user,
        application_name: TEXT = &session.application,
        client_addr: INET = NULL,
        client_hostname: TEXT = NULL,
        client_port: INT4 = NULL,
        backend_start: TIMESTAMPTZ = is_shown.then_some(Value::Timestamp(session.session_start)),
        xact_start: TIMESTAMPTZ = session.transaction_start.filter(|_| is_shown).map(Value::Timestamp),
        query_start: TIMESTAMPTZ = session.query_start.filter(|_| is_shown).map(Value::Timestamp),
        state_change: TIMESTAMPTZ = is_shown.then_some(Value::Timestamp(session.state_change)),
        wait_event_type: TEXT = if is_shown && session.awaited.is_some() { Some("Lock") } else { waits.then_some("Client") },
        wait_event: TEXT = session.awaited.as_deref().filter(|_| is_shown).or(waits.then_some("ClientRead")),
        state: TEXT = is_shown.then_some(match session.state {
            SessionState::Active => "active",
            SessionState::Idle => "idle",
            SessionState::IdleInTransaction => "idle in transaction",
            SessionState::IdleInFailedTransaction => "idle in transaction (aborted)",
        }),
        backend_xid: OID = NULL,
        backend_xmin: OID = NULL,
        query_id: INT8 = NULL,
        query: TEXT = if is_shown { &*session.query } else { "<insufficient privilege>" },
        backend_type: TEXT = is_shown.then_some("client backend"),
    })
    .about(Topic::Sessions),
    table!("pg_locks", 12073, |scope| for lock in scope.environment.locks() => {
        locktype: TEXT = &lock.kind,
        database: OID = lock.database,
        relation: OID = lock.table,
        page: INT4 = NULL,
        tuple: INT2 = NULL,
        virtualxid: TEXT = NULL,
        transactionid: OID = NULL,
        classid: OID = lock.key.map(|(_, bits)| (bits >> 32) as Oid),
        objid: OID = lock.key.map(|(_, bits)| bits as Oid),
        objsubid: INT2 = lock.key.map(|(arguments, _)| i32::from(arguments)),
        virtualtransaction: TEXT = &format!("{}/0", lock.process_id),
        pid: INT4 = lock.process_id,
        mode: TEXT = &lock.mode,
        granted: BOOL = lock.is_granted,
        fastpath: BOOL = false,
        waitstart: TIMESTAMPTZ = NULL,
    })
    .about(Topic::Locks),
    table!("pg_prepared_statements", 12095, |scope| for statement in scope.environment.prepared_statements() => {
        name: TEXT = &statement.name,
        statement: TEXT = &statement.text,
        prepare_time: TIMESTAMPTZ = Value::Timestamp(statement.time),
        parameter_types: [REGTYPE] = ids(&statement.parameters),
        result_types: [REGTYPE] = statement.results.as_deref().map(ids),
        from_sql: BOOL = statement.from_sql,
        generic_plans: INT8 = NULL,
        custom_plans: INT8 = NULL,
    }),
];

fn ids(types: &[Type]) -> Vec<Oid> {
    types.iter().map(|ty| ty.oid()).collect()
}
