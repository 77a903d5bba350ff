-- Queries that the planner rewrites, on rows with NULLs and ties.
CREATE TABLE t (id int PRIMARY KEY, a int, b int);
CREATE INDEX ON t (a DESC, b NULLS FIRST);
CREATE INDEX ON t (b);
CREATE TABLE u (id int PRIMARY KEY, a int, b int);
INSERT INTO t SELECT i, nullif(i % 5, 4), nullif(i % 7, 6) FROM generate_series(1, 70) i;
INSERT INTO u VALUES (1, 1, 1), (2, 2, NULL), (3, NULL, 3), (4, 0, 5), (5, NULL, NULL);
-- Rows in IN.
SELECT id, (a, b) IN (SELECT a, b FROM u WHERE id < 5) FROM t;
SELECT id, (a, b) IN (SELECT a, b FROM u), (a, b) IN (SELECT a, b FROM u WHERE id > 5) FROM t;
SELECT id FROM t WHERE (a, b) NOT IN (SELECT a, b FROM u WHERE id IN (1, 2, 4));
SELECT id FROM t WHERE (a, b) IN ((0, 0), (1, 1), (2, 2), (3, 3), (0, 4), (1, 5), (2, 6), (3, 0), (0, 1), (1, 2), (2, 3), (3, 4), (0, 5), (1, 6), (2, 0), (3, 1), (0, 2), (1, 3), (1, NULL));
SELECT id FROM t WHERE (a, b) NOT IN ((0, 0), (1, 1), (2, 2), (3, 3), (0, 4), (1, 5), (2, 6), (3, 0), (0, 1), (1, 2), (2, 3), (3, 4), (0, 5), (1, 6), (2, 0), (3, 1), (0, 2), (1, 3), (1, NULL));
PREPARE absent (int[]) AS SELECT id FROM t WHERE a <> ALL ($1);
EXECUTE absent ('{1,2}');
EXECUTE absent ('{1,NULL}');
EXECUTE absent ('{}');
EXECUTE absent (NULL);
-- IN and EXISTS in each other's form.
SELECT id FROM t WHERE EXISTS (SELECT 1 FROM u WHERE u.a = t.a AND u.id IN (1, 3) LIMIT 1);
SELECT id FROM t WHERE EXISTS (SELECT FROM u WHERE u.a = t.a AND u.b = t.b AND u.id < 5);
SELECT id FROM t WHERE EXISTS (SELECT FROM u WHERE u.a = t.a AND u.id = 1 LIMIT 0);
SELECT id FROM t WHERE EXISTS (SELECT count(*) FROM u WHERE u.a = t.a AND u.id = 1);
SELECT id FROM t WHERE id IN (1, 4, 5) AND a IN (SELECT id FROM u);
SELECT id FROM u WHERE 3 IN (SELECT id FROM t);
-- The page after a row.
SELECT * FROM t WHERE (a, b) > (2, 3) ORDER BY a, b, id;
SELECT * FROM t WHERE (a, b) <= (2, 3) ORDER BY a DESC, b, id;
SELECT * FROM t WHERE (a, b) > (2, NULL) ORDER BY id;
SELECT * FROM t WHERE (a, b, id) >= (2, 3, 20) ORDER BY id;
SELECT * FROM t WHERE b < 3 OR b = 3 AND id < 30 ORDER BY b DESC, id DESC LIMIT 9;
SELECT * FROM t WHERE b >= 2 AND (b < 2 OR id = 9) ORDER BY id;
-- Optional filters.
PREPARE optional (int) AS SELECT id FROM t WHERE $1 IS NULL OR a = $1;
EXECUTE optional (1);
EXECUTE optional (NULL);
-- An index with only the first key of a sort.
SELECT * FROM t ORDER BY b, a, id DESC LIMIT 12;
SELECT * FROM t ORDER BY b DESC, a NULLS FIRST, id LIMIT 3 OFFSET 9;
-- Conditions on a window's partition, and on its result.
SELECT * FROM (SELECT id, a, row_number() OVER (PARTITION BY a ORDER BY id) n FROM t) w WHERE a = 1 AND id > 20;
SELECT * FROM (SELECT id, a, rank() OVER (PARTITION BY a ORDER BY b) n FROM t) w WHERE n = a;
-- A plain comparison guards what may fail.
SELECT id FROM u WHERE 10 / a > 1 AND a <> 0;
