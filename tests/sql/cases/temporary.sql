-- Temporary objects follow their transactions, and can depend on permanent ones.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE kept (id int PRIMARY KEY, n int);
CREATE SEQUENCE shared;
BEGIN;
CREATE TEMP TABLE t (id serial PRIMARY KEY, m mood DEFAULT 'sad', s bigint DEFAULT nextval('shared'));
INSERT INTO t DEFAULT VALUES;
SAVEPOINT a;
DROP TABLE t;
CREATE TEMP TABLE t (other text);
ROLLBACK TO a;
INSERT INTO t DEFAULT VALUES;
COMMIT;
INSERT INTO t DEFAULT VALUES RETURNING *;
BEGIN;
ALTER TABLE t ADD COLUMN gone int;
CREATE TEMP TABLE never ();
INSERT INTO t DEFAULT VALUES RETURNING id;
ROLLBACK;
TABLE never;
INSERT INTO t DEFAULT VALUES RETURNING *;

-- Their sequences count outside transactions.
CREATE TEMP SEQUENCE s INCREMENT 5 MAXVALUE 40;
SELECT nextval('s') FROM generate_series(1, 3);
BEGIN;
SELECT setval('s', 20, false);
ROLLBACK;
ALTER SEQUENCE s INCREMENT 10;
SELECT nextval('s'), nextval('s'), nextval('s');
SELECT nextval('s');
ALTER SEQUENCE s RESTART CACHE 2;
SELECT nextval('s') FROM generate_series(1, 3);
TRUNCATE t RESTART IDENTITY;
INSERT INTO t DEFAULT VALUES RETURNING id;

-- One hides a permanent table, also from a statement that was prepared before.
INSERT INTO kept VALUES (1, 1);
PREPARE p AS SELECT n FROM kept;
CREATE TEMP TABLE kept (n int) ON COMMIT DELETE ROWS;
BEGIN;
INSERT INTO kept VALUES (2);
DEALLOCATE p;
PREPARE p AS SELECT n FROM kept;
EXECUTE p;
COMMIT;
EXECUTE p;
DROP TABLE kept;
EXECUTE p;

-- The session's own changes respect what depends on their objects.
CREATE TEMP VIEW v AS SELECT id, n FROM kept;
DROP TABLE kept;
ALTER TABLE kept ALTER n TYPE text;
DROP TYPE mood;
ALTER TYPE mood RENAME VALUE 'sad' TO 'blue';
ALTER TYPE mood RENAME TO feeling;
ALTER TABLE kept RENAME TO renamed;
TABLE v;
INSERT INTO t DEFAULT VALUES RETURNING m;
DROP TABLE renamed CASCADE;
TABLE v;
-- unsupported
CREATE TABLE permanent (id int DEFAULT nextval('s'));

-- The catalogs find them by their names.
SELECT relname, relpersistence, relnamespace = pg_my_temp_schema() FROM pg_class WHERE relname IN ('t', 't_pkey', 's');
SELECT relkind FROM pg_class WHERE relname OPERATOR(pg_catalog.~) '^(t_id_seq)$' COLLATE pg_catalog.default;
SELECT column_name FROM information_schema.columns WHERE table_name = 't' ORDER BY ordinal_position;
SELECT typname FROM pg_type WHERE typname = ANY ('{_feeling,int4,NULL,missing}');
CREATE TEMP TABLE child (t int REFERENCES t);
SELECT conname FROM pg_constraint WHERE confrelid IN (SELECT 't'::regclass UNION ALL VALUES ('s'::regclass));
SELECT conname FROM pg_constraint WHERE confrelid = 0 AND conname = 't_pkey' OR conname = 'child_t_fkey';
SELECT objid::regclass FROM pg_depend WHERE refobjid = 't'::regclass AND classid = 'pg_class'::regclass;
BEGIN;
DISCARD TEMP;
ROLLBACK;
SELECT count(*) FROM t;
DISCARD TEMP;
TABLE t;
CREATE TEMP TABLE t AS SELECT 1;
