-- Operators resume correctly at the end of a page or a turn, and compute no row that nobody fetches.
CREATE TABLE t (id int PRIMARY KEY, k int, n int);
INSERT INTO t SELECT g, g % 7, g / 100 FROM generate_series(1, 700) g;
CREATE INDEX ON t (n);
CREATE TABLE u (id int PRIMARY KEY, k int);
INSERT INTO u SELECT g * 3, g % 11 FROM generate_series(1, 300) g;
CREATE SEQUENCE s;

-- Each operator, over more than one page.
SELECT id, k + 1 FROM t WHERE k = 3 OR id > 690;
SELECT id FROM t ORDER BY id LIMIT 3 OFFSET 639;
SELECT n, count(*), sum(id), count(DISTINCT k) FROM t GROUP BY n;
SELECT id / 2, min(k), array_agg(id ORDER BY id DESC) FROM t GROUP BY 1;
SELECT id, count(*) FROM t GROUP BY id;
SELECT DISTINCT k, n FROM t;
SELECT id, rank() OVER (PARTITION BY n ORDER BY k) FROM t;
SELECT t.id, u.k FROM t LEFT JOIN u ON u.id = t.id AND u.k > t.k;
SELECT t.id, u.id FROM t LEFT JOIN u ON u.k = t.k + 5 AND u.id < 100;
SELECT t.id, u.id FROM t FULL JOIN u ON t.id = u.id AND t.k <> u.k;
SELECT count(*), count(t.id), count(u.id) FROM t FULL JOIN u ON t.k = u.k AND t.id = u.id;
SELECT g, count(t.id) FROM generate_series(0, 9) g LEFT JOIN t ON t.n BETWEEN g AND g + 2 GROUP BY g;
SELECT g, x.id FROM generate_series(1, 3) g, LATERAL (SELECT id FROM t WHERE id > g ORDER BY k, id LIMIT 2 OFFSET 150) x;
SELECT g, x.* FROM generate_series(1, 3) g, LATERAL (SELECT id FROM t WHERE id > g UNION ALL SELECT -g LIMIT 700 OFFSET 696) x;
SELECT id FROM t EXCEPT SELECT id FROM u;
SELECT k FROM t INTERSECT ALL SELECT k FROM u;
WITH RECURSIVE r (id) AS (SELECT id FROM u UNION SELECT t.id FROM r JOIN t ON t.id = r.id + 1) SELECT count(*), sum(id) FROM r;
WITH w AS MATERIALIZED (SELECT id, k FROM t) SELECT count(*) FROM w a JOIN w b ON a.id = b.k;
SELECT id FROM t WHERE k < 6 FOR UPDATE;

-- The same with expressions that wait.
SELECT id, (SELECT k FROM u WHERE u.id = t.id) FROM t WHERE k = (SELECT max(k) FROM u WHERE u.id = t.id + 1);
SELECT (SELECT k FROM u WHERE u.id = t.id), sum((SELECT k FROM u WHERE u.id = t.k)) FROM t GROUP BY 1;
SELECT t.id, u.k FROM t LEFT JOIN u ON u.id = t.id AND u.k > (SELECT k FROM t x WHERE x.id = u.k);
SELECT t.id, u.id FROM t FULL JOIN u ON t.id = u.id AND t.k < (SELECT k FROM u x WHERE x.id = u.id + t.k);
SELECT count(*) FROM t WHERE (SELECT count(*) FROM u) > 0;
SELECT id FROM t ORDER BY id LIMIT (SELECT 2) OFFSET (SELECT count(*) FROM u);

-- Rows beyond a limit neither fail nor draw from a sequence.
SELECT 1 / (id - 4) FROM t ORDER BY id LIMIT 3;
SELECT g FROM generate_series(1, 9) g WHERE 1 / (g - 4) <= 0 LIMIT 3;
SELECT EXISTS (SELECT FROM generate_series(1, 9) g WHERE 1 / (2 - g) = 1);
SELECT nextval('s') FROM t LIMIT 2 OFFSET 130;
SELECT g FROM generate_series(1, 900) g WHERE nextval('s') % 2 = 0 LIMIT 2;
SELECT nextval('s');

-- A cursor computes each row when it is fetched.
BEGIN;
DECLARE c CURSOR FOR SELECT id, nextval('s'), current_setting('application_name'), 1 / (id - 203) FROM t ORDER BY id;
SET LOCAL application_name = 'first';
FETCH 1 FROM c;
SELECT nextval('s');
SET LOCAL application_name = 'second';
FETCH 1 FROM c;
MOVE 200 IN c;
SELECT nextval('s');
FETCH 1 FROM c;
ROLLBACK;
