//! The transactions of the clients. They use few keys, so that they meet.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use sql_catalog::mutant::Mutant as Catalog;
use sql_exec::mutant::Mutant as Exec;
use sql_schema::mutant::Mutant as Schema;
use sql_session::mutant::Mutant as Session;
use sql_spill::mutant::Mutant as Spill;
use sql_txn::mutant::Mutant as Txn;

use super::tickets::SERIES;
use super::{Bug, backfills, catalog, staging, temporary};

/// The statements that come before all others.
pub const SETUP: &[&str] = &[
    "CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL, tag int)",
    "CREATE TABLE cards (id int PRIMARY KEY, account int REFERENCES accounts ON DELETE CASCADE)",
    "CREATE TABLE loans (account int REFERENCES accounts DEFERRABLE INITIALLY DEFERRED)",
    "CREATE TABLE extra (id int PRIMARY KEY, n int)",
    "CREATE SEQUENCE tickets",
    "INSERT INTO accounts VALUES (0, 1, 0), (1, 2, 1), (2, 3, NULL)",
    "INSERT INTO accounts SELECT generate_series(-4, -1), -1",
    // An index on this table does not fit into one write. It has a pair of duplicates, as far apart as can be.
    "CREATE TABLE items (id int PRIMARY KEY, code int)",
    "INSERT INTO items SELECT n, n % 11 FROM generate_series(0, 11) n",
    "CREATE TABLE heap AS SELECT generate_series(0, 7) AS id, 0 AS item",
    "CREATE TABLE blobs AS SELECT generate_series(0, 2) AS id, 0 AS n, 'x' AS body",
    "CREATE MATERIALIZED VIEW by_sign AS SELECT id < 0 AS is_low, count(*), sum(balance) FROM accounts GROUP BY 1",
];

/// The queries that come after all others.
pub const CONTENTS: &[&str] = &[
    "SELECT * FROM accounts ORDER BY id",
    "SELECT * FROM cards ORDER BY id",
    "SELECT * FROM loans ORDER BY account",
    "SELECT * FROM extra ORDER BY id",
    "SELECT * FROM items ORDER BY id",
    "SELECT * FROM heap ORDER BY id, item",
    "SELECT id, n, md5(body) FROM blobs ORDER BY 1, 2, 3",
    "SELECT conname FROM pg_constraint ORDER BY 1",
    "CALL kv_check()",
];

/// How the statements begin that draw from a sequence. That is no part of a transaction, so the serial execution leaves
/// them out.
pub const TICKET: &str = "SELECT nextval('tickets')";
/// How those begin that set it. The value follows.
pub const SET_TICKET: &str = "SELECT setval('tickets', ";

// In these, a semicolon separates the requests of a transaction, and `$a`, `$b` and `$c` are small random numbers.
// `$s` is the start of a new series of tickets, and `$x` a long text.

const TRANSFERS: &[&str] = &[
    "UPDATE accounts SET balance = balance + 1 WHERE id = $a RETURNING balance",
    "BEGIN; UPDATE accounts SET balance = balance - 1 WHERE id = $a; \
     UPDATE accounts SET balance = balance + 1 WHERE id = $b; COMMIT",
    "BEGIN; SELECT balance FROM accounts WHERE id = $a; UPDATE accounts SET balance = $c WHERE id = $b; COMMIT",
    "BEGIN; SELECT balance FROM accounts WHERE id = $a FOR UPDATE; \
     UPDATE accounts SET balance = balance + $b WHERE id = $a; COMMIT",
    "BEGIN; SELECT balance FROM accounts WHERE id = $a; SELECT * FROM accounts ORDER BY id; COMMIT",
    "BEGIN; SAVEPOINT s; UPDATE accounts SET balance = balance + 9 WHERE id = $a RETURNING balance; ROLLBACK TO s; \
     INSERT INTO extra VALUES ($b, $c) ON CONFLICT (id) DO UPDATE SET n = extra.n + 1; COMMIT",
    "BEGIN; DECLARE c CURSOR FOR SELECT id, balance FROM accounts WHERE id >= 0 ORDER BY id; FETCH c; \
     UPDATE accounts SET balance = balance + 1 WHERE id = $a; FETCH 2 c; COMMIT",
    "BEGIN; SAVEPOINT s; UPDATE accounts SET balance = 6 / (balance - $c) WHERE id = $a; ROLLBACK TO s; \
     UPDATE accounts SET balance = $c WHERE id = $b; COMMIT",
    // Without a space after the semicolon, this is one request.
    "UPDATE accounts SET balance = $c WHERE id = $a;UPDATE accounts SET balance = balance + 1 WHERE id = $b",
];

const INSERTS: &[&str] = &[
    "INSERT INTO accounts (id, balance, tag) VALUES ($a, $b, $c)",
    "INSERT INTO accounts (id, balance) VALUES ($a, $b), ($c, 0) ON CONFLICT DO NOTHING",
    "INSERT INTO accounts (id, balance) VALUES ($a, $b) ON CONFLICT (id) DO UPDATE SET tag = $c",
    "DELETE FROM accounts WHERE id = $a",
    "INSERT INTO cards VALUES ($a, $b)",
    "DELETE FROM cards WHERE id = $a RETURNING *",
    "BEGIN; INSERT INTO loans VALUES ($a); SELECT count(*) FROM loans; COMMIT",
    "DELETE FROM loans WHERE account <= $a",
    "INSERT INTO extra SELECT $a, count(*) FROM cards ON CONFLICT (id) DO UPDATE SET n = excluded.n RETURNING *",
    "BEGIN; SELECT id FROM accounts ORDER BY id DESC LIMIT 2; INSERT INTO cards VALUES ($a, $b); COMMIT",
    "BEGIN; DELETE FROM extra WHERE id > $a; INSERT INTO extra VALUES (8, 0); \
     UPDATE extra SET n = (SELECT sum(n) FROM extra e WHERE e.id <> extra.id) % 7 RETURNING *; ROLLBACK",
    "WITH new AS (INSERT INTO extra VALUES ($a, $b) ON CONFLICT DO NOTHING) SELECT * FROM extra ORDER BY id",
    "UPDATE accounts SET id = $b WHERE id = $a",
    TICKET,
];

const SCHEMA: &[&str] = &[
    "CREATE INDEX by_balance ON accounts (balance)",
    "DROP INDEX by_balance",
    "CREATE UNIQUE INDEX by_tag ON accounts (tag)",
    "DROP INDEX by_tag",
    "BEGIN; DROP INDEX IF EXISTS by_account; CREATE INDEX by_account ON cards (account); COMMIT",
    "ALTER TABLE extra ADD COLUMN more int DEFAULT $a",
    "ALTER TABLE extra DROP COLUMN more",
    "TRUNCATE extra",
    "DROP TABLE extra",
    "BEGIN; DROP TABLE IF EXISTS extra; CREATE TABLE extra (id int PRIMARY KEY, n int); \
     INSERT INTO extra VALUES ($a, $b); COMMIT",
    "BEGIN; ALTER TABLE extra DROP CONSTRAINT IF EXISTS low; ALTER TABLE extra ADD CONSTRAINT low CHECK (n < 3); COMMIT",
    "BEGIN; ALTER TABLE extra DROP CONSTRAINT IF EXISTS known; \
     ALTER TABLE extra ADD CONSTRAINT known FOREIGN KEY (n) REFERENCES accounts; COMMIT",
    "CREATE TEMP TABLE IF NOT EXISTS scratch AS SELECT 1",
];

/// What schema changes can disturb.
const USES: &[&str] = &[
    "SELECT * FROM extra ORDER BY id",
    "SELECT * FROM extra WHERE id = $a",
    "SELECT id FROM accounts WHERE balance >= $a ORDER BY id",
    "SELECT id FROM accounts WHERE tag = $a ORDER BY id",
    "SELECT relname FROM pg_class WHERE relname IN ('by_tag', 'extra') ORDER BY 1",
    "UPDATE accounts SET balance = $b, tag = $c WHERE id = $a",
    "INSERT INTO extra VALUES ($a, $b)",
];

const BUILDS: &[&str] = &[
    "CREATE INDEX by_code ON items (code)",
    "CREATE UNIQUE INDEX by_code ON items (code)",
    "CREATE UNIQUE INDEX by_code ON items (code)",
    "DROP INDEX by_code",
    "DROP INDEX by_code",
    "ALTER TABLE items ADD COLUMN IF NOT EXISTS more int DEFAULT $a",
];

/// What can disturb a build. The last rows often duplicate the first.
const ITEMS: &[&str] = &[
    "DELETE FROM items WHERE id = 11",
    "INSERT INTO items VALUES (11, $a)",
    "UPDATE items SET code = $a + 20 WHERE id = 11",
    "UPDATE items SET code = code + 100 WHERE id = $a * 3",
    "DELETE FROM items WHERE id = $a + 4",
    "BEGIN; INSERT INTO items VALUES (12, $a + 1); DELETE FROM items WHERE id = 12; COMMIT",
    "INSERT INTO items VALUES ($a + 4, $a + 4) ON CONFLICT DO NOTHING",
    "SELECT id FROM items WHERE code >= $a ORDER BY id",
];

/// Readers of more keys than a write has conditions, or of one key twice, and the writers of these.
const AUDITS: &[&str] = &[
    "UPDATE items SET code = code + 100 WHERE id = 10",
    "BEGIN; SELECT code FROM items WHERE id = 10; SELECT code FROM items WHERE id = 10; COMMIT",
    "BEGIN; SELECT code FROM items WHERE id = 10; SELECT sum(code) FROM items; COMMIT",
    "BEGIN; SELECT sum(code) FROM items WHERE id IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11); \
     INSERT INTO extra VALUES ($b, $c) ON CONFLICT (id) DO UPDATE SET n = extra.n + 1; COMMIT",
];

/// A table that is replaced all the time. With the wrong catalog, it seems empty or has an old row.
const SWAPS: &[&str] = &[
    "TRUNCATE extra;INSERT INTO extra VALUES ($a, $b)",
    "SELECT id, n FROM extra",
    "SELECT id, n FROM extra",
    "WITH new AS (INSERT INTO cards VALUES ($a, 0) ON CONFLICT DO NOTHING) SELECT id, n FROM extra",
];

/// A duplicate that comes and goes while a unique index is built.
const DUPLICATES: &[&str] = &[
    "CREATE UNIQUE INDEX by_code ON items (code)",
    "DROP INDEX IF EXISTS by_code;INSERT INTO items VALUES (11, 0) ON CONFLICT DO NOTHING",
    "DELETE FROM items WHERE id = 11",
    "SELECT id FROM items WHERE code = 0 ORDER BY id",
];

/// Transactions that do not fit into one write.
const LARGE: &[&str] = &[
    "UPDATE items SET code = code + 100",
    "UPDATE items SET code = id + 100 * (SELECT sum(balance) FROM accounts) RETURNING code",
    "BEGIN; SELECT sum(code) FROM items; \
     INSERT INTO extra SELECT id, code FROM items ON CONFLICT (id) DO UPDATE SET n = excluded.n; COMMIT",
    "BEGIN; DROP INDEX IF EXISTS by_code; CREATE INDEX by_code ON items (code); COMMIT",
    "INSERT INTO cards SELECT n, $a FROM generate_series(10, 22) n",
    "DELETE FROM cards",
    "UPDATE items SET code = code + (SELECT balance FROM accounts WHERE id = $a) * 100 WHERE id IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)",
    "BEGIN; UPDATE items SET code = code + 100 WHERE id < 6; SAVEPOINT s; DELETE FROM items; ROLLBACK TO s; \
     DECLARE c CURSOR FOR SELECT * FROM items ORDER BY id DESC; UPDATE items SET code = code + 100; FETCH ALL c; COMMIT",
    "BEGIN; DROP TABLE extra; CREATE TABLE extra (id int PRIMARY KEY, n int); INSERT INTO extra SELECT id, code FROM items; COMMIT",
    "ALTER TABLE items ALTER code TYPE int USING code + 100",
    "UPDATE accounts SET balance = balance + 1;INSERT INTO cards SELECT n, 0 FROM generate_series(30, 38) n ON CONFLICT DO NOTHING",
];

/// What meets them.
const BYSTANDERS: &[&str] = &[
    "SELECT * FROM items ORDER BY id",
    "SELECT sum(code), (SELECT sum(n) FROM extra), (SELECT count(*) FROM cards) FROM items",
    "UPDATE items SET code = code + 100 WHERE id = $a * 3 RETURNING code",
    "UPDATE accounts SET balance = balance + 1 WHERE id = $a RETURNING balance",
    "UPDATE accounts SET balance = (SELECT code % 7 FROM items WHERE id = 11) WHERE id = $a RETURNING balance",
    "BEGIN; SELECT code FROM items WHERE id = $a FOR UPDATE; INSERT INTO cards VALUES ($a + 10, 0); COMMIT",
    "DELETE FROM accounts WHERE id = $a",
    "INSERT INTO accounts (id, balance) VALUES ($a, 1)",
    "INSERT INTO items VALUES ($a + 12, (SELECT max(code) FROM items))",
];

/// Staged children, and the deletion of their parents.
const PARENTS: &[&str] = &[
    "INSERT INTO loans SELECT $a FROM generate_series(1, 13)",
    "DELETE FROM loans",
    "DELETE FROM accounts WHERE id = $a",
    "INSERT INTO accounts (id, balance) VALUES ($a, 1)",
];

/// Rows that do not fit into a value of the store.
const BLOBS: &[&str] = &[
    "UPDATE blobs SET body = repeat('$b', 2000 * $c + 3000) WHERE id = $a",
    "UPDATE blobs SET body = repeat('$b', 2000 * $c + 3000) WHERE id = $a",
    "UPDATE blobs SET n = n + 1 WHERE id = $a",
    "SELECT id, n, md5(body) FROM blobs ORDER BY 1, 2, 3",
    "SELECT id, n FROM blobs ORDER BY 1, 2",
    "DELETE FROM blobs WHERE id = $a",
    "BEGIN; INSERT INTO blobs VALUES ($a, 0, repeat('x', 9000)); UPDATE blobs SET body = left(body, 5000) WHERE id = $b; COMMIT",
    "COPY blobs FROM STDIN\n$a\t0\t$x\n",
    "TRUNCATE blobs",
    "ALTER TABLE blobs ADD CONSTRAINT keyed PRIMARY KEY (id)",
    "ALTER TABLE blobs DROP CONSTRAINT IF EXISTS keyed",
];

/// Queries whose order shows how they ran, between writes that make them run again.
const SPILLS: &[&str] = &[
    "SELECT id FROM items ORDER BY code % 3",
    "SELECT code % 4, array_agg(id), count(DISTINCT code % 3), string_agg(code::text, ',' ORDER BY id % 2) FROM items GROUP BY 1",
    "SELECT DISTINCT code % 7 FROM items",
    "SELECT a.id, b.id FROM items a LEFT JOIN items b ON a.code % 5 = b.code % 7",
    "SELECT a.id, b.id FROM items a FULL JOIN items b ON a.code % 9 = b.code % 11 + $a",
    "SELECT code % 4 FROM items EXCEPT ALL SELECT balance FROM accounts",
    "SELECT id FROM items WHERE id IN (SELECT code % 12 FROM items) AND id > $a ORDER BY id DESC",
    "BEGIN; SELECT sum(balance) FROM accounts WHERE id < 0; UPDATE items SET code = code + 1 WHERE id = $a * 3 RETURNING code; COMMIT",
    "UPDATE items SET code = code + 1 WHERE id = $a * 3",
];

/// Constraints that come and go.
const VALIDATIONS: &[&str] = &[
    "ALTER TABLE heap ADD CONSTRAINT rule CHECK (item < 50)",
    "ALTER TABLE heap ADD CONSTRAINT rule FOREIGN KEY (item) REFERENCES items",
    "ALTER TABLE heap ADD CONSTRAINT rule PRIMARY KEY (id)",
    "ALTER TABLE heap ADD CONSTRAINT rule NOT NULL item",
    "ALTER TABLE heap DROP CONSTRAINT IF EXISTS rule",
];

/// Rows that violate them for a while, early in the table.
const VIOLATIONS: &[&str] = &[
    "UPDATE heap SET item = 99 WHERE id = 0",
    "UPDATE heap SET item = NULL WHERE id = 0",
    "UPDATE heap SET id = 0 WHERE id = 7",
    "DELETE FROM items WHERE id = 0",
    "SELECT * FROM heap ORDER BY id, item",
    "UPDATE heap SET item = 0 WHERE id = 0",
    "UPDATE heap SET item = 0 WHERE id = 0;INSERT INTO items VALUES (0, 0) ON CONFLICT DO NOTHING",
    "DELETE FROM heap WHERE id IN (0, 7);INSERT INTO heap VALUES (0, 0), (7, 0)",
];

const VIEWS: &[&str] = &[
    "CREATE MATERIALIZED VIEW shown AS SELECT id % 2 AS id, sum(code) AS code FROM items GROUP BY 1",
    "CREATE MATERIALIZED VIEW shown AS SELECT id % 2 AS id, sum(code) AS code FROM items GROUP BY 1",
    "CREATE MATERIALIZED VIEW shown AS SELECT id, code FROM items WHERE code > 2",
    "DROP MATERIALIZED VIEW shown",
    "SELECT * FROM shown ORDER BY id",
    "BEGIN; DELETE FROM items WHERE id = $a; SELECT * FROM shown ORDER BY id; ROLLBACK",
    "CALL kv_check('items')",
];

/// Writers of one group, and its readers.
const GROUPS: &[&str] = &[
    "UPDATE accounts SET balance = balance + 1 WHERE id = $a - 4",
    "UPDATE accounts SET balance = balance - $b WHERE id = $a - 4",
    "SELECT * FROM by_sign ORDER BY 1",
];

/// Loads of an empty table, and what meets them.
const LOADS: &[&str] = &[
    "COPY cards FROM STDIN\n10\t0\n11\t1\n12\t$a\n13\t0\n14\t0\n15\t1\n",
    "BEGIN; TRUNCATE cards; COPY cards FROM STDIN\n1\t0\n2\t0\n3\t0\n4\t0\n5\t0\n$a\t0\n; SELECT count(*) FROM cards; COMMIT",
    "TRUNCATE cards",
    "TRUNCATE cards",
    "INSERT INTO cards VALUES ($a, 0)",
    "SELECT * FROM cards ORDER BY id",
];

/// Statements that draw one value, as many as they expect, or fewer than they have taken.
const TICKETS: &[&str] = &[
    TICKET,
    TICKET,
    TICKET,
    "SELECT nextval('tickets') FROM (VALUES (1), (2), (3)) v",
    "SELECT nextval('tickets') FROM generate_series(0, $a + $b)",
    "BEGIN; SELECT nextval('tickets') FROM generate_series(0, $a); SELECT nextval('tickets'); COMMIT",
];

/// Statements that move the sequence in either direction, and draws that see where it is.
const SETVALS: &[&str] = &[
    TICKET,
    "SELECT setval('tickets', $s)",
    "SELECT setval('tickets', $s, false); SELECT setval('tickets', $s); SELECT nextval('tickets')",
    "BEGIN; SELECT setval('tickets', $s); SELECT nextval('tickets'); ROLLBACK",
];

/// Schema changes that meet each other now and then, but not the accounts. And what depends on their names.
const UNRELATED: &[&str] = &[
    "CREATE TABLE side_$a (id int PRIMARY KEY)",
    "CREATE TABLE side_$a AS SELECT id FROM accounts WHERE id = $b",
    "DROP TABLE side_$a",
    "DROP TABLE side_$a CASCADE",
    "ALTER TABLE side_$a RENAME TO side_$b",
    "BEGIN; CREATE VIEW over_$a AS SELECT id FROM side_$b; SELECT id FROM over_$a ORDER BY id; COMMIT",
    "INSERT INTO side_$a VALUES ($b)",
    "SELECT id FROM side_$a ORDER BY id",
    "SELECT to_regclass('side_' || id) FROM accounts WHERE id >= 0 ORDER BY id",
    "BEGIN; SELECT relname FROM pg_class WHERE relname ~ '^(side|over)_.$' ORDER BY 1; \
     INSERT INTO extra VALUES ($b, $c) ON CONFLICT (id) DO UPDATE SET n = extra.n + 1; COMMIT",
];

/// Temporary objects, of which some hide a permanent table or depend on it.
const TEMPORARY: &[&str] = &[
    "CREATE TEMP TABLE IF NOT EXISTS scratch (id int PRIMARY KEY, n int)",
    "CREATE TEMP TABLE IF NOT EXISTS scratch (id int PRIMARY KEY, n int);INSERT INTO scratch VALUES ($a, $b), (4, 4)",
    "INSERT INTO scratch VALUES ($a, $b)",
    "SELECT * FROM scratch ORDER BY id",
    "SELECT * FROM scratch ORDER BY id",
    "CREATE UNIQUE INDEX by_n ON scratch (n)",
    "BEGIN; SAVEPOINT s; DROP TABLE IF EXISTS scratch; ROLLBACK TO s; \
     CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT id FROM extra; SELECT count(*) FROM brief; COMMIT",
    "CREATE TEMP TABLE extra (id int PRIMARY KEY, n int);UPDATE accounts SET balance = $b WHERE id = $a",
    "INSERT INTO extra VALUES ($a, $b) ON CONFLICT (id) DO UPDATE SET n = extra.n + 1 RETURNING n",
    "CREATE OR REPLACE TEMP VIEW seen AS SELECT id FROM public.extra",
    "SELECT id FROM seen ORDER BY id",
    "DROP TABLE public.extra CASCADE;CREATE TABLE public.extra (id int PRIMARY KEY, n int)",
    "DISCARD TEMP",
    "CALL kv_check()",
];

/// The kinds of transactions of each run, in turn. A narrow mix meets its own rare cases sooner.
const MIXES: &[&[&[&str]]] = &[
    &[TRANSFERS],
    &[INSERTS],
    &[SCHEMA, USES],
    &[BUILDS, ITEMS, ITEMS],
    &[AUDITS],
    &[SWAPS],
    &[DUPLICATES],
    &[LARGE, BYSTANDERS, BYSTANDERS],
    &[VALIDATIONS, VIOLATIONS, VIOLATIONS],
    &[VIEWS, ITEMS],
    &[GROUPS],
    &[LOADS],
    &[TICKETS, TICKETS, SETVALS],
    &[TRANSFERS, INSERTS, SCHEMA, USES, BUILDS, ITEMS, LARGE, VIEWS, LOADS],
    &[UNRELATED, UNRELATED, TRANSFERS],
    &[TEMPORARY],
    &[PARENTS],
    &[BLOBS],
    &[SPILLS],
];

/// Returns the seeds with which to look for a bug. For a rare one, these are only those whose mix can show it.
pub fn seeds_for(bug: Bug) -> impl Iterator<Item = u64> {
    let needs_probes = matches!(bug, Bug::Txn(Txn::SharesEarlierProbe | Txn::SnapshotPrecedesRead));
    let kind = match bug {
        _ if needs_probes => Some(AUDITS),
        Bug::Spill(Spill::RollbackMissesRuns | Spill::SpillDropsVersions)
        | Bug::Txn(
            Txn::ChunkIsAppliedTwice
            | Txn::WriterIgnoresLock
            | Txn::LockedTableIsRead
            | Txn::RebaseIgnoresLock
            | Txn::ReadsAreNotValidated
            | Txn::SpanIsNotLocked
            | Txn::StagedConflictIsIgnored
            | Txn::ReplayKeepsItsAttempt
            | Txn::DecisionIgnoresRecord
            | Txn::RecordGoesBeforeIntents
            | Txn::YoungerWaitsWithLocks
            | Txn::ReplayKeepsLocksForEver
            | Txn::ReplayReusesFilledStorage
            | Txn::HoldIsReleasedFirst,
        ) => Some(LARGE),
        Bug::Spill(Spill::MergeSwapsTies) => Some(SPILLS),
        Bug::Txn(Txn::ParentIsNotLocked) => Some(PARENTS),
        Bug::Txn(Txn::ChunksAreReadInPresent | Txn::OldChunksStay) => Some(BLOBS),
        Bug::Exec(Exec::DeleteRemovesEntryOfOtherRow) => Some(DUPLICATES),
        Bug::Exec(Exec::WriterIgnoresPendingCheck) => Some(VALIDATIONS),
        Bug::Exec(Exec::ParentIgnoresPendingKey) => Some(VALIDATIONS),
        Bug::Exec(Exec::StatementSeesItsOwnWrites) => Some(TRANSFERS),
        Bug::Txn(Txn::SlotIsWrittenBlindly) => Some(GROUPS),
        Bug::Txn(Txn::LoadReplacesRows | Txn::LoadMissesEarlierBatches) => Some(LOADS),
        Bug::Txn(Txn::LoadMissesNeighbours | Txn::RejectedLoadGoesOn)
        | Bug::Schema(
            Schema::BackfillIgnoresSchemaChange
            | Schema::CatchUpEndsEarly
            | Schema::CatchUpIgnoresLaterChanges
            | Schema::CatchUpKeepsOldEntries,
        ) => Some(BUILDS),
        Bug::Txn(
            Txn::SequenceIsWrittenBlindly
            | Txn::OvertakenPrefetchIsUsed
            | Txn::PrefetchIsUsedWithoutRead
            | Txn::LatecomerGetsPrefetched
            | Txn::PrefetchIsReturnedBlindly
            | Txn::OvertakenRunIsTakenBack
            | Txn::StatementUsesOldValues
            | Txn::SetvalWaitsForCommit
            | Txn::LateSetvalIsApplied
            | Txn::BlockIsTakenBlindly
            | Txn::NewClusterIsNotNoticed
            | Txn::ImportIsNotNoticed
            | Txn::RepairIgnoresRows
            | Txn::RepairHasNoMargin,
        ) => Some(TICKETS),
        Bug::Txn(Txn::ParentIsNotTested) => Some(INSERTS),
        Bug::Schema(
            Schema::BuildDoesNotTestRows | Schema::BuildIgnoresProgress | Schema::GroupsAreBuiltFromPresent,
        ) => Some(VIEWS),
        Bug::Schema(Schema::BuildIgnoresViolation) => Some(VALIDATIONS),
        Bug::Catalog(Catalog::MissIsNotNoted | Catalog::WalkIsNotNoted)
        | Bug::Session(Session::PlanAddsNoFootprint)
        | Bug::Txn(
            Txn::RebasedSchemaChangeChecksOnlyWrites
            | Txn::LateLookupIsNotChecked
            | Txn::ResentCommitTakesNoClaim
            | Txn::RejectedDrawTestsVersion,
        ) => Some(UNRELATED),
        Bug::Schema(Schema::TemporaryIgnoresDrop)
        | Bug::Txn(
            Txn::TemporaryRecordIsNotRead
            | Txn::TemporaryWriteIsNotTested
            | Txn::UnknownTemporaryChangeIsForgotten
            | Txn::RepairIgnoresTemporaryTables,
        ) => Some(TEMPORARY),
        Bug::Catalog(Catalog::DroppedDatabaseIsNotNoticed | Catalog::RoleHoldsOnlyWhatIsSeen)
        | Bug::Schema(Schema::TemplateIsReadInPresent)
        | Bug::Session(Session::DatabasesSharePlans) => Some(SWAPS),
        Bug::Txn(Txn::NumberIsTakenBlindly | Txn::LostNumberIsKept | Txn::SlowGatewayIsNotAwaited) => {
            Some(GROUPS)
        }
        Bug::Session(Session::ListenerGetsEarlierNotifications | Session::ReplayKeepsNotifications) => {
            Some(LOADS)
        }
        Bug::Exec(
            Exec::ChangedRowIsNotRechecked
            | Exec::LostKeyIsNotLocked
            | Exec::ChildrenAreNotLocked
            | Exec::UpsertLocksNoRow,
        )
        | Bug::Schema(Schema::NewConstraintIsSkimmed)
        | Bug::Txn(
            Txn::LostLockIsForgiven
            | Txn::CommitIgnoresSessionLocks
            | Txn::ReaderIgnoresLostLock
            | Txn::PhantomDeadlock
            | Txn::AllAreVictims
            | Txn::SharedLockEndsUnderUsers
            | Txn::ReplayCountsLocksAgain
            | Txn::WrittenTableMayChange
            | Txn::LockedRowIsNotRead
            | Txn::MovedRowIsSkipped
            | Txn::ConstraintReadsSnapshot
            | Txn::WaiterKeepsSnapshot
            | Txn::TableLockMissesOptimists
            | Txn::TableLockKeepsVersion
            | Txn::SchemaChangeTakesNoLock
            | Txn::LostTableLockCommits,
        ) => Some(PARENTS),
        _ => None,
    };
    let seeds = (0..u64::MAX).filter(move |seed| kind.is_none_or(|kind| mix(*seed)[0] == kind));
    seeds.filter(move |seed| !needs_probes || abandons_changes(*seed))
}

/// Returns whether the barrier of a run is mostly ahead, so that transactions depend on the version key.
pub fn abandons_changes(seed: u64) -> bool {
    seed.is_multiple_of(3)
}

/// Returns whether a run is about counters.
pub fn is_about_counters(seed: u64) -> bool {
    mix(seed)[0] == TICKETS
}

/// Returns the schedule that follows a run, if its mix has any. They take turns.
pub fn schedule(seed: u64) -> Option<fn()> {
    let all =
        [(UNRELATED, catalog::SCHEDULES), (TEMPORARY, temporary::SCHEDULES), (LARGE, staging::SCHEDULES)];
    let all = all.into_iter().chain([
        (BUILDS, backfills::SCHEDULES),
        (PARENTS, super::locking::SCHEDULES),
        (SWAPS, super::databases::SCHEDULES),
        (GROUPS, super::peers::SCHEDULES),
        (LOADS, super::notifications::SCHEDULES),
    ]);
    let (_, schedules) = all.into_iter().find(|(kind, _)| mix(seed)[0] == *kind)?;
    Some(schedules[(seed / MIXES.len() as u64 % schedules.len() as u64) as usize])
}

/// Returns whether the run with this seed goes on to the levels below SERIALIZABLE.
pub fn is_about_levels(seed: u64) -> bool {
    [PARENTS, INSERTS].contains(&mix(seed)[0])
}

fn mix(seed: u64) -> &'static [&'static [&'static str]] {
    MIXES[(seed % MIXES.len() as u64) as usize]
}

/// Returns the statements of a transaction for the run with this seed.
pub fn transaction(seed: u64, random: &mut StdRng) -> Vec<String> {
    let kind = mix(seed).choose(random).unwrap();
    let mut text = (*kind.choose(random).unwrap()).to_owned();
    for name in ["$a", "$b", "$c"] {
        text = text.replace(name, &random.random_range(0..4).to_string());
    }
    text = text.replace("$x", &"x".repeat(5000));
    while text.contains("$s") {
        text = text.replacen("$s", &(random.random_range(1..1 << 40) * SERIES).to_string(), 1);
    }
    text.split("; ").map(str::to_owned).collect()
}
