//! What existing databases have stored. A change that fails these tests would make them unreadable.

use sql_catalog::{
    Catalog, DEFAULT_DATABASE, FilePasswords, JobStatement, Kind, Object, PUBLIC, Privileges, Progress,
    SearchPath, keys, slots,
};
use sql_types::{NoNames, Result, SqlState, Value};

/// One descriptor of each kind.
const DESCRIPTORS: &str = include_str!("descriptors.jsonl");

fn stored(json: &str) -> Vec<u8> {
    [&[2], json.as_bytes()].concat()
}

#[test]
fn descriptors_of_format_1_are_read() {
    let (mut old, table) = (Catalog::new(), DESCRIPTORS.lines().nth(1).unwrap());
    let (start, end) = (table.find(r#""views":"#).unwrap(), table.find(r#""checks":"#).unwrap());
    let json = ["\x01", &table[..start], r#""builds":[],"#, &table[end..]].concat();
    old.load(&keys::descriptor(16385), json.as_bytes()).unwrap();
    assert_eq!(old.table(16385).unwrap().indexes, catalog().unwrap().table(16385).unwrap().indexes);
}

#[test]
fn jobs_and_slots_keep_their_format() {
    let running = stored(r#"{"Running":{"rest":{"start":[1],"end":[2]}}}"#);
    assert_eq!(Progress::decode(&running).unwrap().encode().unwrap(), running);
    let backfilling = stored(r#"{"Backfilling":{"build":7,"steps":2}}"#);
    assert_eq!(Progress::decode(&backfilling), Ok(Progress::Backfilling { build: 7, steps: 2 }));
    let statement = stored(
        r#"{"text":"t","role":10,"database":"d","settings":[["a","b"]],"time":1,"is_temporary":false,"birth":2}"#,
    );
    assert_eq!(JobStatement::decode(&statement).unwrap().encode().unwrap(), statement);
    let slot = b"\x01\x01\x02k\x80\x10\x03\x00\x07";
    assert_eq!(
        slots::add(Some(slot), slot, false).unwrap().unwrap(),
        b"\x01\x01\x02k\x80\x10\x03\x00\x0e"[..]
    );
    assert_eq!(slots::add(Some(slot), slot, true), Ok(None));
}

fn catalog() -> Result<Catalog> {
    let mut catalog = Catalog::new();
    for (json, id) in DESCRIPTORS.lines().zip([16384, 16385, 16400, 16401, 16402]) {
        catalog.load(&keys::descriptor(id), &stored(json))?;
    }
    Ok(catalog)
}

#[test]
fn descriptors_keep_their_format() {
    let catalog = catalog().unwrap();
    let objects = catalog.objects().filter(|object| object.id() >= 16384);
    let encoded: Vec<_> = objects.map(|object| object.encode().unwrap()).collect();
    assert_eq!(encoded, DESCRIPTORS.lines().map(stored).collect::<Vec<_>>());
}

#[test]
fn roles_privileges_and_locks_keep_their_format() {
    let role = r#"{"Role":{"id":16384,"name":"app","is_superuser":false,"can_login":true,"creates_schemas":false,"verifier":"v","member_of":[16385]}}"#;
    let schema = r#"{"Schema":{"id":16386,"name":"s","gateway":null,"comment":null,"access":{"owner":10,"grants":{"16385":256}}}}"#;
    let (lock, mut catalog) = (r#"{"tables":[16400],"gateway":7,"owner":1}"#, Catalog::new());
    for (id, json) in [(16384, role), (16386, schema)] {
        catalog.load(&keys::descriptor(id), &stored(json)).unwrap();
        assert_eq!(catalog.object(id).unwrap().encode().unwrap(), stored(json));
    }
    assert!(
        catalog.allows(16384, 16386, Privileges::USAGE) && !catalog.allows(16384, 16386, Privileges::CREATE)
    );
    catalog.load(&keys::descriptor(0), &stored(lock)).unwrap();
    assert_eq!(catalog.lock().unwrap().tables, [16400]);
}

#[test]
fn dropped_roles_and_file_passwords_keep_their_format() {
    let mut catalog = Catalog::new();
    assert!(!catalog.has_had_roles());
    catalog.load(&keys::descriptor(10), &stored("null")).unwrap();
    assert!(catalog.has_had_roles());

    let passwords = stored(r#"{"verifiers":["new","old"]}"#);
    assert_eq!(keys::FILE_PASSWORDS, b"\xffsql/a");
    assert_eq!(FilePasswords::decode(&passwords).unwrap().encode().unwrap(), passwords);
}

#[test]
fn databases_keep_their_format() {
    let database = b"\x03{\"Database\":{\"id\":16390,\"name\":\"shop\",\"is_template\":false,\"allows_connections\":true,\
        \"settings\":{\"work_mem\":\"8MB\"},\"comment\":null,\"access\":{\"owner\":10,\"grants\":{\"0\":3072}}}}";
    let (schema, key) = (stored(DESCRIPTORS.lines().next().unwrap()), b"\xffsql/c\0\0\x40\x06\0\0\x40\0");
    let mut catalog = Catalog::new();
    catalog.load(&keys::descriptor(16390), database).unwrap();
    catalog.load(key, &schema).unwrap();
    assert_eq!(catalog.object(16390).unwrap().encode().unwrap(), database[..]);
    assert_eq!((catalog.admit(20_000, "shop"), catalog.key_of(16384)), (Ok(16390), key[..].into()));
    let sees_schema = |database| catalog.clone().seen_from(database).object(16384).is_some();
    assert!(sees_schema(16390) && !sees_schema(DEFAULT_DATABASE));
    // Gateways of 0.2.0 would pass over a `null` of format 2.
    assert_eq!(Object::tombstone(DEFAULT_DATABASE).unwrap(), b"\x03null"[..]);
    assert_eq!(keys::owner_passwords("shop", "app"), b"\xffsql/ashop\0app"[..]);
    Vec::from_iter(catalog.keys()).iter().for_each(|key| catalog.unload(key).unwrap());
    assert!(catalog.objects().eq(Catalog::new().objects()));
}

#[test]
fn unknown_descriptors_are_refused() {
    let schema = DESCRIPTORS.lines().next().unwrap();
    for (id, value) in
        [(16384, [&[4], schema.as_bytes()].concat()), (16385, stored(schema)), (16384, stored("{"))]
    {
        let error = Catalog::new().load(&keys::descriptor(id), &value).unwrap_err();
        assert_eq!(error.state, SqlState::DATA_CORRUPTED);
    }
}

#[test]
fn public_stays_dropped() {
    let (mut catalog, tombstone) = (Catalog::new(), Object::tombstone(PUBLIC).unwrap());
    assert_eq!(tombstone, b"\x02null"[..]);
    catalog.load(&keys::descriptor(PUBLIC), &tombstone).unwrap();
    assert_eq!(catalog.schema_named("public", &SearchPath::default()), None);
    assert_eq!(Object::tombstone(16384), None);
}

#[test]
fn keys_keep_their_layout() {
    assert_eq!([keys::VERSION, keys::IDS, keys::ROW_IDS], [b"\xffsql/v", b"\xffsql/i", b"\xffsql/r"]);
    assert_eq!([keys::REPAIR, keys::REPAIRED], [b"\xffsql/eb", b"\xffsql/ee"]);
    assert_eq!(keys::descriptor(0x4001), b"\xffsql/c\0\0\x40\x01"[..]);
    assert_eq!(keys::sequence(0x4001), b"\xffsql/s\0\0\x40\x01"[..]);
    assert_eq!(keys::setval(0x4001), b"\xffsql/s\0\0\x40\x01v"[..]);
    assert_eq!(keys::gateway(7), b"\xffsql/g\0\0\0\0\0\0\0\x07"[..]);
    assert_eq!(keys::job(&keys::table_prefix(0x4001)), b"\xffsql/j\xffsql/t\0\0\x40\x01"[..]);
}

#[test]
fn records_of_sessions_keep_their_format() {
    let session = keys::session(7, 2);
    let table = keys::temporary_table(&session, 0x4001);
    assert_eq!(table, b"\xffsql/m\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x02\0\0\x40\x01"[..]);
    assert_eq!(keys::split_session(&session), Some((7, 2, None)));
    assert_eq!(keys::split_session(&table), Some((7, 2, Some(0x4001))));
    assert_eq!(sql_catalog::session_record(3), b"\x01\0\0\0\0\0\0\0\x03"[..]);
}

#[test]
fn deleted_keys_leave_a_new_catalog() {
    let mut catalog = catalog().unwrap();
    catalog.load(&keys::descriptor(PUBLIC), &stored("null")).unwrap();
    catalog.load(&keys::descriptor(10), &stored("null")).unwrap();
    Vec::from_iter(catalog.keys()).iter().for_each(|key| catalog.unload(key).unwrap());
    assert!(catalog.objects().eq(Catalog::new().objects()) && !catalog.has_had_roles());
    assert_eq!(catalog.relations_in(PUBLIC).count(), 0);
}

#[test]
fn entries_keep_their_layout_and_lead_to_their_rows() {
    let catalog = catalog().unwrap();
    let table = catalog.table(16385).unwrap();
    let mut entries = Vec::new();
    for name in [Value::text("a"), Value::Null] {
        let row = [Value::Int(10), name, Value::Int(5)];
        let (row_key, _) = keys::entry(table, &table.primary, &row);
        for index in table.all_indexes() {
            let (key, value) = keys::entry(table, index, &row);
            entries.push(format!("{} = {}", key.escape_ascii(), value.escape_ascii()).trim_end().to_owned());
            if index != &table.primary {
                assert_eq!(keys::row_key(table, index, &key, &value, &NoNames).unwrap(), row_key);
            }
        }
    }
    assert_eq!(entries, include_str!("entries.txt").lines().collect::<Vec<_>>());
}

#[test]
fn old_rows_lose_dropped_columns_and_gain_added_ones() {
    let catalog = catalog().unwrap();
    let row = sql_types::row::encode([(1, &Value::Int(10)), (2, &Value::Null), (3, &Value::Bool(true))]);
    let mut values = Vec::new();
    keys::decode_row(catalog.table(16385).unwrap(), &row, &[4, 2, 1], &NoNames, |_, value| {
        values.push(value)
    })
    .unwrap();
    assert_eq!(values, [Value::Int(5), Value::Null, Value::Int(10)]);
}

#[test]
fn chunks_keep_their_keys() {
    let chunks = keys::chunks(&[&keys::storage_prefix(0x4000, 0x4006)[..], b"\x1a"].concat(), 2);
    let hex = String::from_iter(chunks.iter().map(|byte| format!("{byte:02x}")));
    assert_eq!(hex, "ff73716c2f740000400080004006bf617a9369dd67af7512b07570f62faf0002");
    assert!(keys::is_chunk(&chunks));
}

#[test]
fn objects_can_swap_their_names() {
    let mut catalog = catalog().unwrap();
    let lines: Vec<_> = DESCRIPTORS.lines().collect();
    let [view, sequence] = [(2, r#""name":"v""#, r#""name":"s""#), (3, r#""name":"s""#, r#""name":"v""#)]
        .map(|(line, old, new)| stored(&lines[line].replace(old, new)));
    catalog.load(&keys::descriptor(16400), &view).unwrap();
    catalog.load(&keys::descriptor(16401), &sequence).unwrap();
    assert_eq!(catalog.relation_in(PUBLIC, "s"), Some((Kind::View, 16400)));
    assert_eq!(catalog.relation_in(PUBLIC, "v"), Some((Kind::Sequence, 16401)));
}

#[test]
fn only_names_are_shortened() {
    let (catalog, path) =
        (catalog().unwrap(), SearchPath { schemas: vec!["public".into()], temporary: None });
    let text =
        r#"f('a'::public.mood, '::public.mood', "::public.mood", 'public.s'::regclass, 'public.s'::text)"#;
    assert_eq!(catalog.mentioned(text), [16402, 16401]);
    assert_eq!(catalog.shorten(text, &SearchPath::default()), text);
    let short = r#"f('a'::mood, '::public.mood', "::public.mood", 's'::regclass, 'public.s'::text)"#;
    assert_eq!(catalog.shorten(text, &path), short);
}
