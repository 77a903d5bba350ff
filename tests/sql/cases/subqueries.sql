-- Subqueries in expressions and in FROM, and WITH.
CREATE TABLE a (id int PRIMARY KEY, x int, s text);
CREATE TABLE b (id int PRIMARY KEY, a int, y int);
CREATE INDEX ON b (a);
CREATE TABLE nothing (id int);
INSERT INTO a VALUES (1, 10, 'p'), (2, 20, 'q'), (3, NULL, 'p'), (4, 0, NULL);
INSERT INTO b VALUES (1, 1, 10), (2, 1, 11), (3, 2, NULL), (4, NULL, 20), (5, 9, 10);

SELECT (SELECT max(y) FROM b), (SELECT id FROM nothing), EXISTS (SELECT FROM b), EXISTS (SELECT FROM nothing);
SELECT (SELECT y FROM b);
SELECT (SELECT y FROM b) FROM nothing;
SELECT id, (SELECT y FROM b WHERE b.id = a.id) FROM a;
SELECT id, (SELECT y FROM b WHERE b.a = a.id) FROM a;
SELECT id, (SELECT y FROM b WHERE b.a = a.id ORDER BY y DESC LIMIT 1) FROM a;
SELECT id, (SELECT count(*) FROM b WHERE b.y = a.x), (SELECT count(*) FROM b WHERE b.y < a.x) FROM a;
SELECT id, (SELECT min(id) FROM b WHERE b.y = a.x), (SELECT max(id) FROM b WHERE b.a = a.id) FROM a;
SELECT id, (SELECT a.x + max(y) FROM b), (SELECT a.s), (SELECT 1 WHERE a.x > 10) FROM a;
SELECT id, (SELECT sum((SELECT count(*) FROM a c WHERE c.x = b.y AND c.id <= a.id)) FROM b) FROM a;
SELECT id, (SELECT y FROM b ORDER BY id LIMIT 1 OFFSET a.id) FROM a;
SELECT id, ARRAY(SELECT y FROM b WHERE b.a = a.id ORDER BY y DESC), ARRAY(SELECT id FROM b ORDER BY 1) FROM a;
SELECT id, CASE WHEN id > 1 THEN (SELECT y FROM b WHERE b.a = a.id) END FROM a;
SELECT id, coalesce(x, (SELECT 100 / a.x), -1) FROM a;
SELECT s, (SELECT count(*) FROM a c WHERE c.s = a.s) FROM a GROUP BY s;
SELECT id FROM a ORDER BY (SELECT count(*) FROM b WHERE b.a = a.id), id;
SELECT id, (SELECT y FROM b WHERE b.a = a.id) FROM a ORDER BY -id LIMIT 3;
SELECT * FROM a WHERE id = (SELECT min(a) FROM b);
SELECT * FROM a WHERE id BETWEEN (SELECT min(a) FROM b) + 1 AND (SELECT max(a) FROM b);
SELECT * FROM a WHERE x BETWEEN 0 AND (SELECT max(y) FROM b WHERE b.a = a.id);

SELECT * FROM a WHERE EXISTS (SELECT FROM b WHERE b.a = a.id);
SELECT * FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.y = a.x);
SELECT * FROM a WHERE EXISTS (SELECT FROM b, a c WHERE b.y = a.x AND c.s = a.s AND c.id = b.a);
SELECT * FROM a WHERE EXISTS (SELECT 1 / 0 FROM b);
SELECT * FROM a WHERE EXISTS (SELECT count(*) FROM nothing WHERE id = a.id);
SELECT id, x IN (SELECT y FROM b), x NOT IN (SELECT y FROM b), x IN (SELECT id FROM nothing) FROM a;
SELECT id, x IN (SELECT y FROM b WHERE y > 0), x NOT IN (SELECT id FROM nothing) FROM a;
SELECT id, x IN (SELECT y FROM b WHERE b.a = a.id), x IN (SELECT y - a.id + 1 FROM b) FROM a;
SELECT id, x > ANY (SELECT y FROM b), x >= ALL (SELECT y FROM b), x < ALL (SELECT id FROM nothing) FROM a;
SELECT NULL::int IN (SELECT y FROM b), NULL::int IN (SELECT id FROM nothing);
SELECT * FROM a WHERE id IN (SELECT a FROM b);
SELECT * FROM a WHERE id IN (SELECT y / 10.0 FROM b);
SELECT * FROM a WHERE id IN (SELECT a FROM b WHERE y = a.x);
SELECT * FROM a WHERE id NOT IN (SELECT a FROM b);
SELECT * FROM a WHERE id IN (SELECT a FROM b) OR x = 0;
SELECT * FROM a WHERE (id, x) IN (SELECT a, y FROM b);
SELECT * FROM a WHERE (id, x) NOT IN (SELECT a, y FROM b);
SELECT * FROM a WHERE (s, x) IN (SELECT s, max(x) FROM a GROUP BY s);
SELECT count(*) FROM a WHERE id IN (SELECT id FROM a ORDER BY random() LIMIT 2);
SELECT count(DISTINCT r) FROM (SELECT (SELECT random()) AS r FROM a) t;
SELECT count(DISTINCT r) FROM (SELECT (SELECT random() + a.id * 0) AS r FROM a) t;

-- Conditions move into subqueries only where that changes nothing.
SELECT * FROM (SELECT id, 100 / x AS q, x FROM a) t WHERE x <> 0;
SELECT * FROM (SELECT x FROM a WHERE x <> 0) t WHERE 100 / x > 5;
SELECT id FROM (SELECT id, 100 / x AS q FROM a) t;
SELECT id FROM (SELECT id, 1 / 0 AS q FROM a) t;
SELECT * FROM (SELECT * FROM a ORDER BY id LIMIT 2) t WHERE id > 1;
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY id) FROM a) t WHERE id > 2;
SELECT * FROM (SELECT DISTINCT ON (s) s, id FROM a ORDER BY s, id) t WHERE id > 1;
SELECT * FROM (SELECT DISTINCT ON (s) s, id FROM a ORDER BY s, id DESC) t WHERE s = 'p';
SELECT * FROM (SELECT count(*) FROM a) t WHERE false;
SELECT * FROM (SELECT id + 1 AS n FROM a) t WHERE EXISTS (SELECT FROM b WHERE b.a = t.n);
SELECT count(*) FROM (SELECT random() AS r FROM generate_series(1, 50)) t WHERE r = r;

-- Constants are evaluated even without rows, unless nothing can reach them.
SELECT 1 / 0 FROM nothing;
SELECT CASE WHEN id > 0 THEN 1 / 0 END FROM nothing;
SELECT CASE WHEN false THEN 1 / 0 WHEN true THEN 2 ELSE 1 / 0 END, coalesce(NULL, 1, 1 / 0), false AND 1 / 0 = 1;
SELECT CASE WHEN false THEN (SELECT 1 / 0) END;
SELECT 100 / x + NULL FROM a;

WITH t AS (SELECT * FROM a WHERE id > 1) SELECT * FROM t, t u WHERE t.id = u.id + 1;
WITH t AS MATERIALIZED (SELECT id, x + 1 AS z FROM a), u AS MATERIALIZED (SELECT z FROM t) SELECT * FROM t JOIN u USING (z);
WITH t AS (SELECT random() AS r) SELECT (SELECT r FROM t) = (SELECT r FROM t);
-- unsupported
SELECT id, (WITH t AS MATERIALIZED (SELECT y FROM b WHERE b.a = a.id) SELECT count(*) FROM t, t u) FROM a;
WITH t AS (INSERT INTO nothing VALUES (1), (2) RETURNING id) SELECT *, (SELECT count(*) FROM nothing) FROM t LIMIT 0;
WITH t AS (DELETE FROM nothing RETURNING id) INSERT INTO nothing SELECT id + 10 FROM t;
WITH t AS (UPDATE nothing SET id = id + 1) SELECT * FROM nothing;
SELECT * FROM nothing;

-- A statement does not see its own writes.
UPDATE b SET a = a + 1 WHERE a > 0;
INSERT INTO b SELECT id + 10, a, (SELECT count(*) FROM b c WHERE c.id >= b.id) FROM b;
DELETE FROM b WHERE id IN (SELECT id FROM b ORDER BY y, id LIMIT 2 FOR UPDATE) RETURNING *;
SELECT * FROM b;

-- Long lists are kept as sets.
SELECT id FROM a WHERE x IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, NULL) OR id = 4;
SELECT id FROM a WHERE x NOT IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17);
SELECT id FROM a WHERE x NOT IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, NULL);
PREPARE listed (bigint[]) AS SELECT id FROM a WHERE x = ANY ($1) OR id <> ALL ($1);
EXECUTE listed ('{10,1,2,3}');
EXECUTE listed (NULL);
