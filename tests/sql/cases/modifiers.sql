-- A result has the modifiers that are known once its query is planned.
CREATE TABLE t (id int PRIMARY KEY, s varchar(20), n numeric(14,2), o bool);
INSERT INTO t VALUES (1, 'a', 1.5, true), (2, NULL, NULL, false);
SELECT s, n FROM t EXCEPT SELECT 'b'::text, 1.0;
SELECT s, n FROM t INTERSECT ALL SELECT 'a'::text, 1.50 ORDER BY 1 LIMIT 1;
SELECT 'a'::varchar, 1.5 INTERSECT SELECT s, n FROM t;
SELECT s, n FROM t UNION SELECT 'b'::text, 1.0;
SELECT n, count(*) FROM t GROUP BY 1 EXCEPT SELECT 1.0, 1;
SELECT coalesce(n, NULL::numeric), coalesce(NULL, s), coalesce(n, 0) FROM t;
SELECT CASE WHEN true THEN n ELSE 0 END, CASE WHEN false THEN 'x' WHEN o THEN s ELSE s END FROM t;
SELECT CASE WHEN o THEN n END, nullif(n, 1), greatest(n, n), least(n, 1) FROM t;
SELECT coalesce(1.5::numeric(3,1), 2.0), (CASE WHEN true THEN n ELSE 0 END)::numeric FROM t;
