-- CREATE TABLE: its checks, the names that it makes up, LIKE and AS.
CREATE TABLE t (id serial PRIMARY KEY, a int NOT NULL UNIQUE CHECK (a > 0), b text, UNIQUE (a, b), CHECK (a < length(b)), CHECK (a < 9));
SELECT conname, contype, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 't'::regclass;
SELECT relname, relkind FROM pg_class WHERE relnamespace = 'public'::regnamespace;
CREATE TABLE t (a int);
CREATE TABLE IF NOT EXISTS t (a int);
CREATE TABLE t_pkey (a int);
CREATE TABLE t_id_seq (a int);
CREATE TABLE empty ();
INSERT INTO empty DEFAULT VALUES;
SELECT count(*) FROM empty;
CREATE TABLE bad (a int, a text);
CREATE TABLE bad (xmin int);
CREATE TABLE bad (a nothing);
CREATE TABLE bad (a record);
CREATE TABLE bad (a void);
CREATE TABLE bad (a unknown);
CREATE TABLE bad (a setof int);
CREATE TABLE bad (a serial[]);
CREATE TABLE bad (a serial(3));
CREATE TABLE bad (a serial DEFAULT 1);
CREATE TABLE bad (a serial NULL);
CREATE TABLE bad (a int NULL NOT NULL);
CREATE TABLE bad (a int NULL PRIMARY KEY);
CREATE TABLE bad (a int DEFAULT 1 DEFAULT 2);
CREATE TABLE bad (a int DEFAULT 'x');
CREATE TABLE bad (a int DEFAULT true);
CREATE TABLE bad (a int, b int DEFAULT a);
CREATE TABLE bad (a int DEFAULT (SELECT 1));
CREATE TABLE bad (a int DEFAULT count(*));
CREATE TABLE bad (a int DEFAULT generate_series(1, 2));
CREATE TABLE bad (a int PRIMARY KEY, b int PRIMARY KEY);
CREATE TABLE bad (a int, PRIMARY KEY (b));
CREATE TABLE bad (a int, PRIMARY KEY (a, a));
CREATE TABLE bad (a json PRIMARY KEY);
CREATE TABLE bad (a int CHECK (a));
CREATE TABLE bad (a int CHECK (b > 0));
CREATE TABLE bad (a int CHECK (sum(a) > 0));
CREATE TABLE bad (a int CHECK (a IN (SELECT 1)));
CREATE TABLE bad (a int CONSTRAINT c CHECK (a > 0), CONSTRAINT c CHECK (a > 1));
CREATE TABLE bad (a int CONSTRAINT c CHECK (a > 0), CONSTRAINT c UNIQUE (a));
CREATE TABLE bad (a int CONSTRAINT t UNIQUE);
CREATE TABLE bad (a int CONSTRAINT bad UNIQUE);
CREATE TABLE bad (a int NOT NULL DEFERRABLE);
CREATE TABLE bad (a int CHECK (a > 0) DEFERRABLE);
CREATE TABLE bad (a int REFERENCES t NOT DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE bad (a int REFERENCES t DEFERRABLE DEFERRABLE);
CREATE TABLE bad (a int COLLATE "C");
CREATE TABLE bad (a text GENERATED ALWAYS AS IDENTITY);
CREATE TABLE bad (a int GENERATED ALWAYS AS IDENTITY DEFAULT 1);
CREATE TABLE bad (a int) ON COMMIT DROP;
CREATE TABLE bad (a int) WITH (fillfactor = 5);
CREATE TABLE nowhere.bad (a int);
CREATE TABLE pg_catalog.bad (a int);
CREATE TEMP TABLE public.bad (a int);
SELECT to_regclass('bad');

-- Foreign keys.
CREATE TABLE bad (a int REFERENCES nothing);
CREATE TABLE bad (a int REFERENCES empty);
CREATE TABLE bad (a text REFERENCES t);
CREATE TABLE bad (a numeric REFERENCES t);
CREATE TABLE bad (a text REFERENCES t (b));
CREATE TABLE bad (a int REFERENCES t (c));
CREATE TABLE bad (a int REFERENCES t (a, b));
CREATE TABLE bad (a int, FOREIGN KEY (a, a) REFERENCES t (a, a));
CREATE TABLE bad (a int, FOREIGN KEY (b) REFERENCES t);
CREATE TABLE bad (a int REFERENCES t_id_seq);
CREATE TEMP TABLE bad (a int REFERENCES t);
CREATE TABLE child (up bigint REFERENCES child, id smallint PRIMARY KEY REFERENCES t DEFERRABLE, a int, b varchar(5),
  FOREIGN KEY (b, a) REFERENCES t (b, a) MATCH FULL ON DELETE CASCADE ON UPDATE SET NULL INITIALLY DEFERRED, FOREIGN KEY (id) REFERENCES t NOT VALID);
SELECT conname, convalidated, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'child'::regclass;

-- Keys that repeat others are left out, and names that are taken or too long are changed.
CREATE TABLE twice (a int PRIMARY KEY CONSTRAINT named UNIQUE, b int UNIQUE, UNIQUE (b), CONSTRAINT needed NOT NULL b);
SELECT conname FROM pg_constraint WHERE conrelid = 'twice'::regclass;
CREATE TABLE n_pkey (a int CONSTRAINT n_a_check CHECK (a > 0));
CREATE SEQUENCE n_a_seq;
CREATE TABLE n (a serial PRIMARY KEY CHECK (a > 0));
SELECT conname, pg_get_serial_sequence('n', 'a') FROM pg_constraint WHERE conrelid = 'n'::regclass;
CREATE TABLE a_table_with_a_name_that_is_nearly_as_long_as_any_name_can_be (
  a_column_with_a_name_that_is_nearly_as_long_as_any_name_can_be serial PRIMARY KEY, b int UNIQUE REFERENCES t,
  ääääääääääääääääääääääääääääää int UNIQUE CHECK (ääääääääääääääääääääääääääääää > 0) CHECK (ääääääääääääääääääääääääääääää > 1));
SELECT conname FROM pg_constraint WHERE conname LIKE 'a_table%';
SELECT relname FROM pg_class WHERE relname LIKE 'a_table%';
CREATE TABLE "Odd ""name""; --" ("Select" int PRIMARY KEY CHECK ("Select" > 0), "a'b\" serial CHECK ("a'b\" < 2));
INSERT INTO "Odd ""name""; --" VALUES (1) RETURNING *;
INSERT INTO "Odd ""name""; --" VALUES (2);

-- Hints.
CREATE UNLOGGED TABLE hinted (a text COLLATE "C") WITH (fillfactor = 70, autovacuum_enabled = off) TABLESPACE pg_default;
SELECT relpersistence, reloptions FROM pg_class WHERE relname = 'hinted';

-- LIKE.
CREATE TABLE model (id int GENERATED ALWAYS AS IDENTITY (START 5) PRIMARY KEY, gone int, a serial, b text DEFAULT 'x' CHECK (b <> ''));
ALTER TABLE model DROP gone;
CREATE INDEX ON model (b DESC, a);
COMMENT ON COLUMN model.b IS 'bee';
CREATE TABLE plain (first int, LIKE model, last int);
CREATE TABLE whole (first int, LIKE model INCLUDING ALL);
SELECT table_name, column_name, ordinal_position, is_nullable::text, column_default, is_identity::text FROM information_schema.columns WHERE table_name IN ('plain', 'whole');
SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid IN ('plain'::regclass, 'whole'::regclass);
SELECT indexdef, col_description('whole'::regclass, 4) FROM pg_indexes WHERE tablename = 'whole';
INSERT INTO whole DEFAULT VALUES RETURNING *;
INSERT INTO whole (b) VALUES ('');
CREATE TABLE bad (a int, LIKE model);
CREATE TABLE bad (LIKE bad);

-- AS and INTO.
CREATE TABLE numbers AS SELECT n, n::text::varchar(3) AS s, 'x' AS literal, NULL AS nothing FROM generate_series(1, 5) n;
SELECT * FROM numbers;
SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'numbers'::regclass AND attnum > 0;
INSERT INTO numbers (n) VALUES (6);
CREATE TABLE renamed (x) AS SELECT n, s FROM numbers WITH NO DATA;
SELECT * FROM renamed;
CREATE TABLE IF NOT EXISTS renamed AS SELECT 1;
CREATE TABLE renamed AS SELECT 1;
CREATE TABLE bad (x, y) AS SELECT 1;
CREATE TABLE bad AS SELECT 1, 2;
CREATE TABLE bad AS SELECT 1 / (3 - n) FROM numbers;
-- unsupported
CREATE TABLE bad AS SELECT ROW(1, 2);
CREATE TABLE bad AS SELECT * FROM bad;
CREATE TABLE listed AS VALUES (1, 'a'), (2, 'b');
SELECT n INTO united FROM numbers UNION SELECT column1 + 10 FROM listed;
SELECT * FROM united;
CREATE TABLE moved AS WITH gone AS (DELETE FROM numbers WHERE n > 4 RETURNING n) SELECT * FROM gone;
SELECT (SELECT count(*) FROM numbers), (SELECT count(*) FROM moved);

-- Temporary tables.
CREATE TEMP TABLE numbers (id serial PRIMARY KEY);
INSERT INTO numbers DEFAULT VALUES;
SELECT * FROM numbers;
CREATE VIEW over_temporary AS SELECT * FROM numbers;
SELECT relpersistence FROM pg_class WHERE relname = 'over_temporary';
CREATE VIEW public.bad AS SELECT * FROM numbers;
DROP TABLE numbers CASCADE;
SELECT count(*) FROM numbers;
CREATE TEMP TABLE emptied (a int PRIMARY KEY, b int UNIQUE) ON COMMIT DELETE ROWS;
BEGIN;
CREATE TEMP TABLE brief ON COMMIT DROP AS SELECT 1 AS a;
INSERT INTO emptied VALUES (1, 1);
SELECT * FROM brief, emptied;
COMMIT;
SELECT * FROM brief;
SELECT * FROM emptied;
INSERT INTO emptied VALUES (1, 1);
CREATE TABLE pg_temp.qualified (a int);
DISCARD TEMP;
SELECT * FROM qualified;

-- unsupported
CREATE TABLE refused (a int) PARTITION BY RANGE (a);
-- unsupported
CREATE TABLE refused () INHERITS (t);
-- unsupported
CREATE TABLE refused (a int, b int GENERATED ALWAYS AS (a + 1) STORED);
-- unsupported
CREATE TABLE refused (a int UNIQUE DEFERRABLE);
-- unsupported
CREATE TABLE refused (a int UNIQUE NULLS NOT DISTINCT);
-- unsupported
CREATE TABLE refused (a int CHECK (a > 0) NOT ENFORCED);
-- unsupported
CREATE TABLE refused (a int, EXCLUDE (a WITH =));
-- unsupported
CREATE MATERIALIZED VIEW refused AS SELECT 1;
-- unsupported
CREATE DOMAIN refused AS int;
-- unsupported
CREATE FUNCTION refused() RETURNS int LANGUAGE sql RETURN 1;
