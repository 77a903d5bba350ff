-- What names mean: aliases, joins, LATERAL, whole rows and the names of result columns.
CREATE TABLE a (id int PRIMARY KEY, x int, s varchar(10));
CREATE TABLE b (id bigint PRIMARY KEY, x int, t text);
CREATE TABLE c (id numeric, y int);
INSERT INTO a VALUES (1, 10, 'one'), (2, 20, 'two'), (3, NULL, NULL);
INSERT INTO b VALUES (2, 20, 'deux'), (3, 30, 'trois'), (4, NULL, NULL);
INSERT INTO c VALUES (1.0, 1), (4, 4), (5, 5), (NULL, NULL);

SELECT;
SELECT FROM a;
SELECT *;
TABLE a;
SELECT a.*, b.* FROM a, b;
SELECT public.a.id, public.a.* FROM a;
SELECT public.a.id FROM a AS a;
SELECT nowhere.a.id FROM a;
SELECT other.public.a.id FROM a;
SELECT v.w.x.y.z FROM a;
SELECT * FROM other.public.a;
SELECT * FROM nowhere.a;
SELECT * FROM missing;
SELECT * FROM a_pkey;
SELECT * FROM ONLY a;
SELECT id FROM a, b;
SELECT missing FROM a;
SELECT a.missing FROM a;
SELECT missing.id FROM a;
SELECT missing.* FROM a;
SELECT a.id FROM a z;
SELECT * FROM a, a;
SELECT * FROM a z, b z;
SELECT * FROM a JOIN a ON true;
SELECT * FROM a z (p, q);
SELECT id FROM a z (p);
SELECT * FROM a z (p, q, r, s);
SELECT p FROM a z (p, p);
SELECT z.p FROM a z (p, p);
SELECT tableoid::regclass, id FROM a;
SELECT b.tableoid::regclass FROM a LEFT JOIN b USING (id);
-- unsupported
SELECT ctid FROM a;
-- unsupported
SELECT * FROM a TABLESAMPLE SYSTEM (100);
CREATE SCHEMA elsewhere;
CREATE TABLE elsewhere.a (id int);
INSERT INTO elsewhere.a VALUES (7);
SELECT public.a.id, elsewhere.a.id FROM a, elsewhere.a;
SELECT a.id FROM a, elsewhere.a;

-- Joins.
SELECT * FROM a JOIN b USING (id);
SELECT * FROM a LEFT JOIN b USING (id);
SELECT * FROM a RIGHT JOIN b USING (id);
SELECT * FROM a FULL JOIN b USING (id);
SELECT * FROM a FULL JOIN b USING (x, id);
SELECT * FROM a FULL JOIN b USING (id) FULL JOIN c USING (id);
SELECT * FROM c LEFT JOIN (a FULL JOIN b USING (id)) USING (id);
SELECT * FROM a NATURAL JOIN b;
SELECT * FROM a NATURAL FULL JOIN c;
SELECT * FROM a NATURAL JOIN (SELECT 1 AS z) z;
SELECT * FROM a CROSS JOIN c;
SELECT id, a.id, b.id FROM a FULL JOIN b USING (id);
SELECT x FROM a JOIN b USING (id);
SELECT * FROM a JOIN b USING (id, id);
SELECT * FROM a JOIN b USING (s);
SELECT * FROM a JOIN b USING (t);
SELECT * FROM a JOIN b USING (id) JOIN a z USING (x);
SELECT * FROM a JOIN (SELECT 'x'::text AS id) z USING (id);
SELECT * FROM a JOIN (SELECT 'one'::text AS s) z USING (s);
SELECT * FROM a JOIN (SELECT 'one'::varchar(5) AS s) z USING (s);
SELECT u.id, u.*, a.s FROM a JOIN b USING (id) AS u;
SELECT u.x FROM a JOIN b USING (id) AS u;
SELECT * FROM a JOIN b USING (id) AS a;
SELECT j.* FROM (a JOIN b USING (id)) j;
SELECT k, l FROM (a JOIN b USING (id)) j (k, l);
SELECT a.id FROM (a JOIN b USING (id)) j;
SELECT * FROM (a JOIN b USING (id)) j, a;
SELECT * FROM a, b JOIN c ON a.id = c.id;
SELECT * FROM a, b JOIN c ON x = y * 20;
SELECT * FROM a JOIN b ON 1;
SELECT * FROM a JOIN b ON 't';
SELECT * FROM a JOIN b ON count(*) > 0;
SELECT * FROM a LEFT JOIN (SELECT id, 1 AS one, coalesce(x, 0) AS x FROM b) z USING (id);
SELECT * FROM a RIGHT JOIN (b LEFT JOIN c ON b.id = c.id) ON a.id = b.id;

-- LATERAL.
SELECT * FROM a, (SELECT a.id) z;
SELECT * FROM a, (SELECT id) z;
SELECT * FROM a, LATERAL (SELECT a.id, x + 1) z;
SELECT * FROM a LEFT JOIN LATERAL (SELECT a.id AS same, t FROM b WHERE b.id = a.id) z ON true;
SELECT * FROM a RIGHT JOIN LATERAL (SELECT a.id) z ON true;
SELECT * FROM a FULL JOIN LATERAL (SELECT a.id) z ON true;
SELECT * FROM a, b JOIN LATERAL (SELECT a.id + b.id AS sum) z ON sum > 5;
SELECT * FROM a, LATERAL (SELECT max(a.id)) z;
SELECT * FROM a, LATERAL (VALUES (a.id), (a.x)) z;
SELECT * FROM a, LATERAL (SELECT * FROM b WHERE b.id > a.id ORDER BY id LIMIT 1) z;
SELECT (SELECT y FROM (SELECT a.id AS y) z) FROM a;
SELECT * FROM (SELECT 1), (SELECT 2);
SELECT * FROM (SELECT id, id, id AS again FROM a) z;
SELECT id FROM (SELECT id, id FROM a) z;

-- Whole rows.
SELECT a::text FROM a;
SELECT (a.*)::text, (a).id, (a.*).s FROM a;
SELECT (a).* FROM a;
SELECT (a).missing FROM a;
SELECT (id).x FROM a;
SELECT (id).* FROM a;
SELECT row_to_json(a), to_jsonb(z) FROM a, (SELECT 1 AS one) z;
SELECT b::text, b IS NULL, b IS NOT NULL FROM a LEFT JOIN b USING (id);
SELECT c::text FROM a LEFT JOIN c USING (id);
SELECT row_to_json(z) FROM a LEFT JOIN (SELECT id, t FROM b) z USING (id);
SELECT count(b), count(b.*), count(*) FROM a LEFT JOIN b USING (id);
SELECT json_agg(z ORDER BY z.id) FROM (SELECT id, s FROM a) z;
SELECT ROW(a.*, 1) FROM a;
SELECT (r).f2, (r).* FROM (SELECT ROW(id, s) AS r FROM a) z;
SELECT j::text FROM (a JOIN b USING (id)) j;
SELECT id FROM a WHERE a = a ORDER BY a DESC;

-- The names of columns.
SELECT 1, 'a', NULL, true, 1.5, -1, 1 + 1, 1::int8, 'a'::text::varchar(3), id::text, (id) FROM a;
SELECT abs(1), abs(1)::text, pg_catalog.abs(1), coalesce(1), nullif(1, 2), greatest(1), least(1), ARRAY[1], ROW(1);
SELECT CASE WHEN true THEN 1 END, CASE WHEN true THEN 1 ELSE id END, CASE WHEN true THEN 1 ELSE 2::int END FROM a;
SELECT (CASE WHEN true THEN 1 END)::text, (ARRAY[1])[1], ('{1}'::int[])[1], s COLLATE "C" FROM a;
SELECT (SELECT 1), (SELECT 1 AS one), (SELECT * FROM (SELECT 1 AS two) z)::text, EXISTS (SELECT), ARRAY(SELECT 1);
SELECT (SELECT 1)::text, (VALUES (1)), 1 IN (SELECT 1), (SELECT max(id) FROM a);
SELECT date '2020-01-01', interval '1 day', 1::double precision, 'a'::char, trim(' a'), extract(year FROM date '2020-01-01');
SELECT current_date, current_timestamp, localtime, localtimestamp(2), current_timestamp(0) WHERE false;
SELECT current_user, user, current_role, session_user, current_catalog, current_schema WHERE false;
