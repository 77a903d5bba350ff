//! The functions that describe the session, and those on sequences.

use sql_catalog::PG_CATALOG;
use sql_functions::{Body, Call, Function, SequenceCall, Slot};
use sql_types::{Error, Result, Type, Value, bail};

use super::{BOOL, INT4, INT8, NAME, OID, REGCLASS, TEXT, oid, stable};
use crate::lookup::Lookup;
use crate::table::{Cell, NULL};

/// The names of PostgreSQL's encodings, in the order of their numbers.
const ENCODINGS: &str = "\
    SQL_ASCII EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 UTF8 MULE_INTERNAL LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 \
    LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R WIN1251 WIN1252 ISO_8859_5 \
    ISO_8859_6 ISO_8859_7 ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255 WIN1257 KOI8U SJIS BIG5 GBK UHC GB18030 \
    JOHAB SHIFT_JIS_2004";

pub(super) static FUNCTIONS: &[Function] = &[
    stable("version", &[], TEXT, version),
    stable("current_user", &[], NAME, current_user),
    stable("session_user", &[], NAME, user),
    stable("getpgusername", &[], NAME, current_user),
    stable("current_database", &[], NAME, |call, _| Ok(call.environment.database().value())),
    stable("current_schema", &[], NAME, |call, _| Ok(schemas(call, false)?.into_iter().next().value())),
    stable("current_schemas", &[BOOL], Slot::Is(Type::NAME.array()), |call, arguments| {
        Ok(schemas(call, arguments[0].as_bool()?)?.value())
    }),
    stable("pg_my_temp_schema", &[], OID, |call, _| {
        Ok(call.environment.search_path().temporary.unwrap_or(0).value())
    }),
    stable("pg_is_other_temp_schema", &[OID], BOOL, |call, arguments| {
        Ok(Lookup::of(call.environment).is_of_other_session(oid(&arguments[0])?).value())
    }),
    stable("current_setting", &[TEXT], TEXT, current_setting),
    stable("current_setting", &[TEXT, BOOL], TEXT, current_setting),
    Function::scalar("set_config", &[TEXT, TEXT, BOOL], TEXT, set_config).volatile().called_on_null(),
    stable("pg_backend_pid", &[], INT4, |call, _| Ok(call.environment.process_id().value())),
    stable("pg_is_in_recovery", &[], BOOL, |_, _| Ok(false.value())),
    stable("getdatabaseencoding", &[], NAME, |_, _| Ok("UTF8".value())),
    stable("pg_client_encoding", &[], NAME, |call, _| {
        Ok(call.environment.setting("client_encoding").value())
    }),
    stable("pg_encoding_to_char", &[INT4], NAME, |_, arguments| {
        let number = usize::try_from(arguments[0].as_int()?).ok();
        Ok(number.and_then(|number| ENCODINGS.split(' ').nth(number)).unwrap_or("").value())
    }),
    stable("pg_char_to_encoding", &[NAME], INT4, encoding_number),
    Function::new("pg_export_snapshot", &[], TEXT, Body::ExportSnapshot).volatile(),
    sequence("nextval", &[REGCLASS], SequenceCall::Nextval),
    sequence("currval", &[REGCLASS], SequenceCall::Currval),
    sequence("lastval", &[], SequenceCall::Lastval),
    sequence("setval", &[REGCLASS, INT8], SequenceCall::Setval),
    sequence("setval", &[REGCLASS, INT8, BOOL], SequenceCall::Setval),
];

const fn sequence(name: &'static str, parameters: &'static [Slot], call: SequenceCall) -> Function {
    Function::new(name, parameters, INT8, Body::Sequence(call)).volatile()
}

/// Clients take the version of PostgreSQL from the start of this text.
fn version(call: Call<'_>, _: &[Value]) -> Result<Value> {
    let setting = call.environment.setting("server_version").unwrap_or_default();
    let version = setting.split(' ').next().unwrap_or_default();
    Ok(format!("PostgreSQL {version} on KvCluster {}, 64-bit", env!("CARGO_PKG_VERSION")).value())
}

fn current_user(call: Call<'_>, _: &[Value]) -> Result<Value> {
    let environment = call.environment;
    let other = crate::role_name(environment, environment.role())
        .filter(|_| environment.role() != environment.session_role());
    Ok(other.unwrap_or(environment.user()).value())
}

fn user(call: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(call.environment.user().value())
}

/// Returns the schemas of the search path that exist, and perhaps those that are searched without being listed.
fn schemas<'a>(call: Call<'a>, with_implicit: bool) -> Result<Vec<&'a str>> {
    let Lookup { catalog, path, .. } = Lookup::of(call.environment);
    let is_listed =
        |id| path.schemas.iter().any(|name| catalog.schema_named(name, path).is_some_and(|it| it.id == id));
    let mut names = Vec::new();
    for id in catalog.searched_schemas(path) {
        let is_implicit = (id == PG_CATALOG || Some(id) == path.temporary) && !is_listed(id);
        let name = catalog.schema(id)?.name.as_str();
        if (with_implicit || !is_implicit) && !names.contains(&name) {
            names.push(name);
        }
    }
    Ok(names)
}

fn current_setting(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let name = arguments[0].as_text()?;
    if let Some(value) = call.environment.setting(name) {
        return Ok(value.value());
    }
    let error = crate::missing_setting(name);
    let may_be_missing = matches!(arguments.get(1), Some(Value::Bool(true)));
    if may_be_missing && error.state == sql_types::SqlState::UNDEFINED_OBJECT { Ok(NULL) } else { Err(error) }
}

fn set_config(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() {
        bail!(NULL_VALUE_NOT_ALLOWED, "SET requires parameter name");
    }
    let local = matches!(arguments[2], Value::Bool(true));
    call.environment.set_setting(arguments[0].as_text()?, arguments[1].as_text().ok(), local).map(Value::text)
}

fn encoding_number(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let letters = |name: &str| name.replace(|c: char| !c.is_alphanumeric(), "").to_ascii_uppercase();
    let name = arguments[0].as_text()?;
    let wanted = letters(name);
    let number = ENCODINGS.split(' ').position(|known| letters(known) == wanted);
    number.map(Cell::value).ok_or_else(|| Error::unsupported(format!("the encoding \"{name}\"")))
}
