-- Groups, DISTINCT, ranks, sorts and limits.
CREATE TABLE t (id int PRIMARY KEY, k int, v numeric, s text);
CREATE INDEX ON t (k);
CREATE TABLE pairs (a int, b int, v int, PRIMARY KEY (a, b));
CREATE TABLE nothing (id int PRIMARY KEY);
INSERT INTO t VALUES (1, 1, 1.5, 'b'), (2, 1, 2, 'a'), (3, 2, NULL, 'a'), (4, NULL, 2, NULL), (5, NULL, 7, 'c'), (6, 1, 2, 'a');
INSERT INTO pairs SELECT n / 700, n % 700, n % 13 FROM generate_series(1, 2500) n;

SELECT count(*), count(k), sum(v), avg(id), min(s), max(s) FROM t;
SELECT count(*), sum(id), min(id), max(id), array_agg(id) FROM nothing;
SELECT id, count(*) FROM nothing GROUP BY id;
SELECT 1 FROM nothing HAVING true;
SELECT count(*) FROM t WHERE false;
SELECT count(*) FROM t HAVING false;
SELECT k, count(*), sum(v) FROM t GROUP BY k;
SELECT k, count(*) FROM t GROUP BY k ORDER BY k DESC LIMIT 2;
SELECT k, count(*) FROM t GROUP BY k ORDER BY k NULLS FIRST LIMIT 2;
SELECT k, s, count(*) FROM t GROUP BY k, s ORDER BY s, k;
SELECT k % 2, count(*) FROM t GROUP BY 1 HAVING count(*) > 1;
SELECT k, count(*) FROM t GROUP BY k HAVING k = 1;
SELECT id, s, count(*) FROM t GROUP BY id ORDER BY id DESC;
SELECT t.id, t.s, count(u.id) FROM t LEFT JOIN t u ON u.k = t.id AND t.s <> u.s GROUP BY t.id ORDER BY t.id LIMIT 3;
SELECT a, count(*), sum(v), count(DISTINCT v) FROM pairs GROUP BY a;
SELECT a, max(b) FROM pairs GROUP BY a ORDER BY a DESC LIMIT 2;
SELECT b, sum(v) FROM pairs WHERE a IN (1, 2) AND b < 3 GROUP BY b;
SELECT v, count(*) FROM pairs WHERE a = 1 AND b = 1 GROUP BY v ORDER BY v;
SELECT count(DISTINCT v), sum(DISTINCT v), array_agg(DISTINCT k), string_agg(DISTINCT s, ',' ORDER BY s DESC) FROM t;
SELECT k, array_agg(v ORDER BY s DESC, id), count(*) FILTER (WHERE v = 2) FROM t GROUP BY k;
SELECT sum(10 / (id - 1)) FILTER (WHERE id > 1) FROM t;

-- These read the ends of an index.
SELECT min(k), max(k), min(id), max(id) FROM t;
SELECT max(k) FROM t WHERE s = 'b';
SELECT max(k) FROM t WHERE k IS NULL;
SELECT min(id), max(id) FROM t WHERE k = 1;
SELECT min(b), max(b) FROM pairs WHERE a = 3;
SELECT min(b), max(b) FROM pairs WHERE a IN (0, 3);
SELECT min(id) FILTER (WHERE k = 2), max(id) FROM t;

SELECT DISTINCT k, s FROM t;
SELECT DISTINCT k FROM t ORDER BY k DESC LIMIT 2;
SELECT DISTINCT v FROM pairs ORDER BY v LIMIT 3;
SELECT DISTINCT ON (k) k, id FROM t ORDER BY k, v DESC, id;
SELECT DISTINCT ON (v) v, a, b FROM pairs ORDER BY v, a DESC, b LIMIT 3;

SELECT id, row_number() OVER (ORDER BY v, id), rank() OVER (ORDER BY v), dense_rank() OVER (ORDER BY v DESC) FROM t;
SELECT id, rank() OVER (PARTITION BY k ORDER BY s), rank() OVER (PARTITION BY k), dense_rank() OVER () FROM t;
SELECT k, rank() OVER (ORDER BY count(*) DESC) FROM t GROUP BY k ORDER BY 2 LIMIT 1;

SELECT * FROM t ORDER BY v NULLS FIRST, s DESC NULLS LAST, id DESC;
SELECT * FROM pairs ORDER BY v DESC, b, a LIMIT 5 OFFSET 190;
SELECT * FROM pairs ORDER BY a DESC, b DESC LIMIT 3 OFFSET 1500;
SELECT * FROM pairs WHERE v = 12 AND b > 680 ORDER BY a, b LIMIT 2;
SELECT id FROM t ORDER BY id LIMIT NULL OFFSET 4;
SELECT id FROM t ORDER BY s, id LIMIT 9223372036854775807 OFFSET 4;
SELECT id FROM t ORDER BY s, id LIMIT (SELECT 2) OFFSET NULL;
SELECT 1 / (id - 1) FROM t LIMIT 0;
SELECT id FROM t LIMIT -1;
SELECT id FROM t OFFSET -1;
SELECT * FROM (SELECT * FROM t ORDER BY id DESC LIMIT 4) u ORDER BY id LIMIT 2;
SELECT id FROM t WHERE k = 1 ORDER BY v DESC, id LIMIT 2 FOR UPDATE;
SELECT count(*), sum(v) FROM (SELECT * FROM pairs WHERE a = 1 FOR UPDATE) u;

-- Volatile columns are computed in the order of the result.
CREATE SEQUENCE numbers;
SELECT id, nextval('numbers') FROM t ORDER BY s, id LIMIT 3;
SELECT nextval('numbers');
