-- Corners of the language.
CREATE TABLE t (id int PRIMARY KEY, s text, v varchar(5), c char(3), n numeric, f float8, a int[], j jsonb);
INSERT INTO t VALUES (1,'a','a ','a',1.0,0,'{1}','1.0'),(2,'a ','a','a ',1.00,'-0','{1,NULL}','1'),(3,NULL,NULL,NULL,NULL,'nan',NULL,'null');
SELECT FROM t UNION SELECT FROM t;
SELECT FROM t EXCEPT ALL SELECT;
SELECT DISTINCT FROM t;
SELECT count(DISTINCT n), count(DISTINCT f), count(DISTINCT c), count(DISTINCT j), count(DISTINCT v) FROM t;
SELECT s = c, v = c, c || '|', length(c), c LIKE 'a', c::text = 'a', concat(c,'|'), c IN (v, s), c = ANY(ARRAY[v]), nullif(c, s), greatest(c, v), CASE c WHEN s THEN 1 END FROM t;
SELECT c FROM t UNION SELECT v FROM t;
SELECT * FROM t x JOIN (SELECT c AS v FROM t) y USING (v);
SELECT * FROM (SELECT id::int8 FROM t) x FULL JOIN (SELECT n AS id FROM t) y USING (id);
SELECT * FROM t x FULL JOIN t y ON x.id < y.id;
-- unsupported
SELECT ROW(1,NULL) = ROW(1,NULL), ROW(1,NULL)::record = ROW(1,NULL)::record, ARRAY[NULL::int] = ARRAY[NULL::int], (SELECT ROW(1,NULL::int)) = (SELECT ROW(1,NULL::int));
-- unsupported
SELECT x = y FROM (SELECT ROW(1) x, ROW('a'::text) y) z;
-- unsupported
SELECT x = y FROM (SELECT ROW(1) x, ROW(1,2) y) z;
-- unsupported
SELECT x = y FROM (SELECT ROW(1) x, ROW(1::int8) y) z;
-- unsupported
SELECT x FROM (VALUES (ROW('{}'::json)), (ROW('{}'::json))) z(x) ORDER BY x;
-- unsupported
SELECT ROW(1) UNION SELECT ROW('a'::text);
SELECT t = t, t IS NULL, t IS NOT NULL, (t).id, (t.*).s, t.*::text FROM t;
SELECT max(t)::text FROM t;
-- unsupported
SELECT pg_typeof(t) FROM t;
-- unsupported
SELECT (1,'a')::t;
-- unsupported
SELECT t.ctid FROM t;
SELECT oid FROM t;
-- unsupported
SELECT * FROM t TABLESAMPLE system(100);
SELECT * FROM ONLY t, t* u LIMIT 0;
SELECT postgres.public.t.id FROM postgres.public.t;
SELECT id FROM t ORDER BY id USING >, s COLLATE "C" LIMIT ALL OFFSET NULL;
SELECT id FROM t ORDER BY id LIMIT 1.5 OFFSET '0';
SELECT id FROM t ORDER BY id OFFSET (SELECT 1) ROWS FETCH NEXT ROW ONLY;
SELECT id FROM t LIMIT 1, 2;
(SELECT id FROM t ORDER BY id) ORDER BY id;
((SELECT id FROM t ORDER BY 1 LIMIT 2) UNION ALL (SELECT 9)) ORDER BY 1 DESC LIMIT 2;
SELECT 1 HAVING false;
SELECT count(*) FROM t GROUP BY DISTINCT s, ();
SELECT row_number() OVER w, rank() OVER (w ORDER BY count(*)) FROM t GROUP BY id WINDOW w AS (PARTITION BY id);
SELECT row_number(*) OVER ();
-- unsupported
SELECT row_number(1) OVER ();
SELECT row_number() OVER (ORDER BY row_number() OVER ());
-- unsupported
SELECT row_number() OVER (ORDER BY generate_series(1,2));
SELECT DISTINCT generate_series(1,2) % 1 FROM t;
SELECT unnest(a), count(*) FROM t GROUP BY a ORDER BY 1, 2;
SELECT generate_series(1,3) LIMIT 2;
SELECT id, generate_series(1,2) FROM t ORDER BY id DESC, 2 LIMIT 3;
-- unsupported
SELECT DISTINCT ON (id) id, generate_series(1,2) FROM t ORDER BY id;
SELECT * FROM ROWS FROM (generate_series(1,2), unnest('{a}'::text[])) WITH ORDINALITY;
SELECT * FROM current_date d, coalesce(1,2), CAST(1 AS text), lower('A') l(x) LIMIT 0;
SELECT (SELECT max(t.id)) FROM t;
SELECT 1 WHERE 1 IN (VALUES (1)) AND EXISTS (SELECT 1/0 FROM t);
SELECT CASE WHEN id > 0 THEN 1 ELSE 1/0 END FROM t;
SELECT CASE WHEN true THEN 1 ELSE 1/0 END, coalesce(1, 1/0), false AND 1/0 = 1;
SELECT 1 != 2, 1 OPERATOR(pg_catalog.+) 2, @ -1, ~ 1, 1 # 3, 1 << 33, 5 % -2, 1 ISNULL, 1 NOTNULL;
SELECT 1 === 1;
SELECT 5 !;
-- unsupported
SELECT 'a' IS NORMALIZED;
-- unsupported
SELECT 'a' IS DOCUMENT;
SELECT treat(1 AS int8);
-- unsupported
SELECT B'1', X'f';
-- unsupported
SELECT json('{}'), json_scalar(1);
-- unsupported
SELECT merge_action();
-- unsupported
SELECT grouping(id) FROM t GROUP BY id;
SELECT ARRAY[1] = ARRAY[1::int8];
SELECT ARRAY[1] || 1.5, ARRAY[1] || NULL, '{1}' || ARRAY[2], ARRAY['a'] || 'b'::varchar, array_length('{}'::int[], 1);
-- unsupported
SELECT '{{1}}'::int[];
-- unsupported
SELECT a[1][1] FROM t;
SELECT ('{1,2}'::int[])[1.6], (ARRAY[1,2])['2'], ARRAY(SELECT id FROM t WHERE false), ARRAY(SELECT v FROM t ORDER BY id);
SELECT 'a'::unknown, NULL::void IS NULL;
SELECT current_user::text = user, current_catalog, current_schema, localtime(0) IS NULL;
SELECT lower(1);
SELECT sum('1');
SELECT max('a'), count(NULL), array_agg(NULL::int), string_agg('a', NULL), sum(NULL::interval);
SELECT count(1, 2);
SELECT pg_catalog.count(*), public.count(*);
SELECT now(1);
SELECT extract(foo FROM now());
-- unsupported
SELECT date_add(timestamptz '2020-01-01', '1 day', 'UTC'), to_bin(5), array_sort('{2,1}'::int[], true);
-- unsupported
SELECT regexp_count('aa','a'), regexp_like('a','A','i'), regexp_substr('ab','b'), regexp_match('ab','(?<=a)b');
-- unsupported
SELECT 'aa' ~ '(a)\1';
-- unsupported
SELECT substring('abc' from 'a|ab'), regexp_replace('abab','(a|ab)*?b','x'), regexp_match('abc123','(.*?)(\d+)'), 'a b' ~ '\ma\M';
CREATE TABLE x (a int, a int);
-- unsupported
CREATE TABLE x (a int) INHERITS (t);
CREATE TABLE x (a int DEFAULT (SELECT 1));
DROP TABLE IF EXISTS x;
CREATE TABLE x (a int CHECK (x IS NOT NULL));
DROP TABLE IF EXISTS x;
CREATE TABLE x (a unknown);
-- unsupported
CREATE TABLE x (a t);
DROP TABLE IF EXISTS x;
CREATE TABLE x AS SELECT NULL a, 'a' b, 1 + 1;
CREATE TABLE y AS SELECT 1, 2;
-- unsupported
CREATE TABLE y AS SELECT ROW(1);
-- unsupported
CREATE TABLE y AS SELECT t FROM t;
DROP TABLE IF EXISTS y;
-- unsupported
CREATE VIEW y AS SELECT t FROM t;
DROP VIEW IF EXISTS y;
-- unsupported
CREATE VIEW y AS SELECT array_agg(t) FROM t;
DROP VIEW IF EXISTS y;
CREATE RECURSIVE VIEW y (a) AS SELECT 1;
DROP VIEW IF EXISTS y;
CREATE TABLE y AS WITH d AS (DELETE FROM x RETURNING b) TABLE d;
TABLE x;
CREATE TABLE pg_catalog.z (a int);
CREATE TABLE pg_z (a int);
CREATE TABLE pg_class (a int);
SELECT count(*) > 0 FROM pg_class;
CREATE TYPE int4 AS ENUM ('a');
CREATE TYPE _t AS ENUM ('a');
SELECT NULL::_t;
-- unsupported
DROP TYPE t;
DROP TABLE t_pkey;
CREATE INDEX ON t (id, id);
-- unsupported
CREATE INDEX ON t ((id::int8));
-- unsupported
CREATE INDEX ON t (j jsonb_path_ops);
TRUNCATE ONLY t, t;
VACUUM (ANALYZE, FULL) t (id);
ANALYZE t (nope);
ABORT;
END;
DISCARD ALL;
-- unsupported
DO $$ BEGIN END $$;
-- unsupported
CALL p();
-- unsupported
LOAD 'x';
-- unsupported
CLUSTER t USING t_pkey;
-- unsupported
MERGE INTO t USING x ON false WHEN NOT MATCHED THEN DO NOTHING;
SET NAMES 'UTF8';
SET SCHEMA 'public';
SET XML OPTION content;
SET SESSION AUTHORIZATION DEFAULT;
-- unsupported
SET datestyle = 'ISO, DMY';
RESET ALL;
