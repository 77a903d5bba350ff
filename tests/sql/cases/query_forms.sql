-- Subqueries, set operations, VALUES, WITH, and functions that return sets.
CREATE TABLE t (id int PRIMARY KEY, a int, s varchar(5), tags text[]);
CREATE TABLE log (id serial PRIMARY KEY, note text);
INSERT INTO t VALUES (1, 10, 'x', '{p,q}'), (2, 20, 'y', '{q}'), (3, NULL, NULL, '{}'), (4, 20, 'x', NULL);

SELECT (SELECT s FROM t WHERE id = 1), (SELECT s FROM t WHERE false), (SELECT 'a'), (SELECT NULL);
SELECT (SELECT id FROM t);
SELECT (SELECT 1, 2);
SELECT (SELECT);
SELECT ARRAY(SELECT s FROM t ORDER BY id), ARRAY(SELECT 1 WHERE false);
SELECT EXISTS (SELECT 1 / 0 FROM t), NOT EXISTS (SELECT * FROM t WHERE false);
SELECT id, a IN (SELECT a FROM t WHERE id > 2), a NOT IN (SELECT a FROM t WHERE id = 1) FROM t;
SELECT id, a > ALL (SELECT a FROM t WHERE id = 1), a <= ANY (SELECT a FROM t), a = ALL (SELECT 1 WHERE false) FROM t;
SELECT '10' IN (SELECT a FROM t), 10.0 IN (SELECT a FROM t), 'x' LIKE ANY (SELECT s FROM t);
SELECT 1 IN (SELECT '1');
SELECT 1 IN (SELECT 1, 2);
SELECT (1, 2) IN (SELECT 1);
SELECT 1 + ANY (SELECT 1);
SELECT id FROM t WHERE (a, s) IN (SELECT 20, 'x' UNION SELECT 10, 'x');
SELECT id FROM t WHERE (a, s) NOT IN (SELECT a, s FROM t WHERE id = 2);
SELECT id, (a, id) < ANY (SELECT 20, 3), (a, id) = (SELECT 20, 2), (a, id) >= (SELECT 1, 1 WHERE false) FROM t;
SELECT (1, 2) = (SELECT id, a FROM t);
SELECT id FROM t x WHERE EXISTS (SELECT FROM t y WHERE EXISTS (SELECT WHERE y.a = x.a AND y.id <> x.id));
SELECT (SELECT max(id) FROM t) IN (SELECT id FROM t);

-- Set operations and VALUES.
SELECT 1 UNION SELECT 2.5 UNION ALL SELECT 1 ORDER BY 1;
SELECT '1' UNION SELECT 2;
SELECT NULL UNION SELECT NULL;
SELECT NULL UNION SELECT NULL UNION SELECT 1;
SELECT 'a' UNION SELECT 1;
SELECT s FROM t UNION SELECT s FROM t;
SELECT s FROM t UNION SELECT 'longer than five';
SELECT s FROM t UNION SELECT a FROM t;
SELECT 1, 2 UNION SELECT 1;
SELECT UNION SELECT;
SELECT a FROM t INTERSECT SELECT 20;
SELECT a FROM t INTERSECT ALL SELECT a FROM t WHERE id > 1;
SELECT a FROM t EXCEPT SELECT 10;
SELECT a FROM t EXCEPT ALL SELECT 20;
SELECT '{}'::json UNION SELECT '{}';
SELECT '{}'::json UNION ALL SELECT '[]';
SELECT id AS k FROM t UNION SELECT a FROM t ORDER BY k DESC LIMIT 3 OFFSET 1;
SELECT id FROM t UNION SELECT a FROM t ORDER BY a;
SELECT id FROM t UNION SELECT a FROM t ORDER BY id + 1;
SELECT id FROM t UNION SELECT a FROM t ORDER BY t.id;
SELECT id FROM t UNION SELECT a FROM t LIMIT id;
(SELECT id FROM t ORDER BY id DESC LIMIT 1) UNION (SELECT id FROM t ORDER BY id LIMIT 1) ORDER BY 1;
SELECT (SELECT a UNION SELECT id ORDER BY 1 LIMIT 1) FROM t;
VALUES (1, 'a'), (2.5, NULL);
VALUES (2), (1), (3) ORDER BY column1 DESC LIMIT 2;
VALUES (2), (1) ORDER BY -column1;
VALUES (1), (1, 2);
VALUES (1), (true);
VALUES (1), ('a');
VALUES (DEFAULT);
SELECT * FROM (VALUES (1, 2)) v (x);
SELECT 1 AS one INTO copied;

-- WITH.
WITH w AS (SELECT id, s FROM t) SELECT * FROM w WHERE id = 2;
WITH w (k) AS (SELECT id, s FROM t) SELECT * FROM w x JOIN w y USING (k);
WITH w (k, l) AS (SELECT 1) SELECT * FROM w;
WITH w AS (SELECT 1), w AS (SELECT 2) SELECT 1;
WITH t AS (SELECT id + 1 AS id FROM t), u AS (SELECT * FROM t) SELECT * FROM u, public.t p WHERE p.id = u.id;
WITH u AS (SELECT * FROM w), w AS (SELECT 1) SELECT * FROM u;
WITH w AS (SELECT 1 / 0, (SELECT 1 / 0)) SELECT 1;
WITH w AS (SELECT random() AS r) SELECT count(DISTINCT r) FROM (SELECT r FROM w UNION ALL SELECT r FROM w) z;
WITH w AS (SELECT random() AS r) SELECT count(DISTINCT (SELECT r + 0 * id FROM w)) FROM t;
WITH w AS MATERIALIZED (SELECT 'a'), v AS NOT MATERIALIZED (SELECT 2) SELECT * FROM w, v, v again;
WITH w AS (SELECT 1 AS x) SELECT (WITH w AS (SELECT x + 1 AS x FROM w) SELECT x FROM w), x FROM w;
WITH w AS (SELECT 1) SELECT * FROM w UNION ALL SELECT * FROM w;
SELECT (WITH w AS (SELECT t.id * 2 AS x), v AS MATERIALIZED (SELECT * FROM w) SELECT x FROM v) FROM t;
-- unsupported
SELECT (WITH w AS (SELECT t.id AS x) SELECT p.x + q.x FROM w p, w q) FROM t;
WITH RECURSIVE w AS (SELECT 1), v AS (SELECT * FROM w) SELECT * FROM v;
WITH RECURSIVE w (n) AS (SELECT 1 UNION SELECT n + 1 FROM w WHERE n < 3) SELECT * FROM w;
WITH w AS (INSERT INTO log (note) VALUES ('a'), ('b') RETURNING *) SELECT * FROM w ORDER BY id LIMIT 1;
WITH w AS (INSERT INTO log (note) VALUES ('c')) SELECT count(*) FROM log;
WITH w AS (DELETE FROM log WHERE note = 'a' RETURNING note) INSERT INTO log (note) SELECT upper(note) FROM w RETURNING *;
WITH w AS (SELECT 2 AS id) UPDATE log SET note = 'changed' FROM w WHERE w.id = log.id;
WITH log AS (SELECT 3 AS id) DELETE FROM log WHERE id IN (SELECT id FROM log);
WITH w AS (DELETE FROM log) SELECT * FROM w;
SELECT * FROM (WITH w AS (DELETE FROM log RETURNING *) SELECT * FROM w) z;
TABLE log;

-- Functions in FROM.
SELECT * FROM generate_series(1, 2);
SELECT g, g.g, g.* FROM generate_series(1, 2) g;
SELECT g, n FROM generate_series(1, 2) g (n);
SELECT * FROM generate_series(3, 4) WITH ORDINALITY;
SELECT * FROM generate_series(3, 4) WITH ORDINALITY g;
SELECT * FROM unnest(ARRAY['a', 'b']) WITH ORDINALITY AS u (x, n);
SELECT * FROM unnest(ARRAY[1, 2], ARRAY['a']) WITH ORDINALITY;
SELECT * FROM ROWS FROM (generate_series(1, 2), abs(-1), json_each('{"a": 1}')) z;
SELECT id, tag FROM t, unnest(tags) tag;
SELECT id, tag FROM t LEFT JOIN unnest(tags) tag ON true;
SELECT * FROM abs(-1), coalesce(NULL, 'a'), CAST('1' AS int);
SELECT * FROM jsonb_each_text('{"a": 1}') e;
SELECT *, e FROM jsonb_array_elements('[1, 2]') e;
SELECT * FROM json_array_elements_text('["a"]');
SELECT * FROM jsonb_object_keys('{"a": 1}') k;
SELECT * FROM generate_series(1, 2), generate_series(1, 2);
SELECT * FROM generate_series(1, 2) g (a, b);
SELECT * FROM abs(generate_series(1, 2));
SELECT * FROM generate_series(1, count(*));
SELECT * FROM generate_series(1, (SELECT 2));

-- Functions that return sets, in the select list.
SELECT generate_series(1, 3), generate_series(1, 2) * 2, 'a';
SELECT id, unnest(tags) FROM t;
SELECT generate_series(1, generate_series(1, 3));
SELECT generate_series(1, 3) AS n ORDER BY n DESC LIMIT 2;
SELECT DISTINCT unnest(tags) FROM t ORDER BY unnest(tags);
SELECT unnest(tags) AS tag, count(*) FROM t GROUP BY tag;
SELECT unnest(tags), count(*) FROM t GROUP BY unnest(tags);
SELECT generate_series(1, count(*)) FROM t;
SELECT unnest(tags) FROM t GROUP BY a;
SELECT row_number() OVER (ORDER BY id), unnest(tags) FROM t;
SELECT jsonb_each('{"a": 1}'), (jsonb_each('{"a": 1}')).key;
SELECT (jsonb_each('{"a": 1, "b": 2}')).*;
SELECT (e).value FROM (SELECT jsonb_each('{"a": 1}') AS e) z;
SELECT (information_schema._pg_expandarray(ARRAY[5, 6])).n, (information_schema._pg_expandarray(ARRAY[5, 6])).x;
SELECT 1 WHERE generate_series(1, 2) = 1;
SELECT CASE WHEN true THEN generate_series(1, 2) END;
SELECT coalesce(generate_series(1, 2));
SELECT sum(generate_series(1, 2));
SELECT 1 LIMIT generate_series(1, 2);
VALUES (generate_series(1, 2));

-- Views keep the meaning that their names had.
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE base (id int PRIMARY KEY, unused int, x int);
INSERT INTO base VALUES (1, 2, 3);
CREATE VIEW some_columns (k) AS SELECT b.p, base.x, 'glad'::mood::text AS m FROM base b (p, q, r), base WHERE r > 0;
CREATE VIEW nested AS SELECT * FROM some_columns;
CREATE VIEW all_columns AS SELECT * FROM t;
ALTER TABLE base DROP COLUMN unused;
ALTER TABLE base DROP COLUMN x;
ALTER TABLE base RENAME x TO y;
ALTER TABLE base ADD COLUMN x int;
ALTER TABLE base RENAME TO renamed;
ALTER TYPE mood RENAME TO feeling;
ALTER TABLE t ADD COLUMN later int;
SELECT * FROM nested;
SELECT * FROM all_columns WHERE id = 1 FOR UPDATE;
WITH base AS (SELECT 1), some_columns AS (SELECT 1) SELECT * FROM nested;
SELECT * FROM t LEFT JOIN nested n ON n.k = t.id;
CREATE SEQUENCE counter;
CREATE VIEW counting AS SELECT nextval('counter');
ALTER SEQUENCE counter RENAME TO tally;
SELECT * FROM counting;
DROP SEQUENCE tally;
CREATE VIEW writing AS WITH w AS (DELETE FROM log RETURNING *) SELECT * FROM w;
-- unsupported
SELECT * FROM tally;
-- unsupported
DELETE FROM all_columns WHERE false;
