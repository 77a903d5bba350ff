-- The syntax of expressions, and the types that it gives them.
CREATE TABLE t (id int PRIMARY KEY, n numeric(5, 2), f real, s varchar(5), c char(3), b bool, v int[], j jsonb);
INSERT INTO t VALUES (1, 1.5, 0.1, 'x', 'x', true, '{1,2,3}', '{"a": [1, {"b": 2}]}'), (2, 2, 2, 'y', 'y', false, '{NULL}', '[]');
INSERT INTO t (id) VALUES (3);

SELECT 2147483647, 2147483648, -2147483648, 9223372036854775807, 9223372036854775808, -9223372036854775808;
SELECT 1e3, .5, 5., 0x10, 0xFFFFFFFFE, 1_000_000_000_000, 0b11, 1e-2;
SELECT 1e1000000;
SELECT $1;
-- unsupported
SELECT B'1';
SELECT 1 +;
SELECT 1::float(99);
SELECT E'\u12';
SELECT E'\xff';
SELECT 1 = 1 = 1;

-- Casts.
SELECT '1'::int, 1::text::int2, 'abcdef'::varchar(3), 1.555::numeric(3, 1), s::varchar, s::varchar(5), c::text FROM t;
SELECT NULL::varchar(3), 'a'::char(3), '{a,bcd}'::varchar(2)[], '{1}'::int[3], '{1}'::_int4, 1::pg_catalog.int8;
SELECT interval '1' year, interval '1:30' minute to second, '1.567'::interval second(1), '1 day 2:00'::interval day;
SELECT 'a'::int;
SELECT 1::date;
SELECT 1::missing;
SELECT 1::missing[];
SELECT 1::nowhere.int4;
SELECT 1::int4(3);
SELECT 1::numeric(1 + 1);
SELECT 1::numeric('3', '1');
SELECT int4('1'), int8(1), text(1), float8(1), date('2020-01-01'), date(timestamp '2020-01-01 10:00'), bool(1);
SELECT date(1);
SELECT int4(1, 2);
SELECT ROW(1, 'a b', NULL)::text;
SELECT ROW(1)::int;
-- unsupported
SELECT NULL::t;
SELECT s COLLATE "C", 'a' COLLATE "POSIX" < 'B', s COLLATE pg_catalog.default FROM t;
SELECT 1 COLLATE "C";
SELECT 'a' COLLATE ucs_basic;

-- Operators and functions.
SELECT 1 OPERATOR(pg_catalog.+) 2, OPERATOR(pg_catalog.-) 2, 1 != 2, - (- 1), + 1;
SELECT 1 OPERATOR(public.+) 2;
SELECT 1 OPERATOR(nowhere.+) 2;
SELECT public.abs(1);
SELECT nowhere.abs(1);
SELECT missing(1);
SELECT '1' + '1';
SELECT id = s FROM t;
SELECT id = 'a' FROM t;
SELECT id = 1::int8, id < 3000000000, id = 1.0, f = 0.1, f = '0.1', f = 2, n = f, s = c, s = 'x ', c = 'x ' FROM t;
SELECT s LIKE 'x%', s NOT ILIKE 'X', s LIKE 'x' ESCAPE '!', s SIMILAR TO 'x|z', s NOT SIMILAR TO 'y' FROM t;
SELECT concat(VARIADIC ARRAY[1, 2]), concat_ws(',', VARIADIC ARRAY['a', 'b']);
SELECT make_interval(days => 3), make_interval(1, secs => 1.5), make_interval();
SELECT make_interval(days => 1, days => 2);
SELECT make_interval(days => 1, 2);
SELECT make_interval(decades => 1);
SELECT b AND 't', b OR NULL, NOT b, NOT NULL FROM t;
SELECT 1 AND true;
SELECT NOT 'a';
SELECT 1 WHERE 1;
SELECT 1 WHERE NULL;

-- Tests.
SELECT b IS TRUE, b IS NOT TRUE, b IS FALSE, b IS NOT FALSE, b IS UNKNOWN, b IS NOT UNKNOWN, b ISNULL FROM t;
SELECT 1 IS TRUE;
SELECT n IS DISTINCT FROM 2, s IS NOT DISTINCT FROM c, '{}'::json IS DISTINCT FROM NULL, NULL IS DISTINCT FROM NULL FROM t;
SELECT '{}'::json IS DISTINCT FROM '{}'::json;
SELECT id BETWEEN 2 AND 3, id NOT BETWEEN 1.5 AND NULL, id + 1 BETWEEN SYMMETRIC 3 AND 1 + 1 FROM t;
SELECT id NOT BETWEEN SYMMETRIC 3 AND 2, '2' BETWEEN id AND 2.5, s BETWEEN 'a' AND 'x' FROM t;
SELECT id IN (1), id IN (1, 2.0), id IN (1, NULL), id NOT IN (1, NULL), id NOT IN (1, 2), id IN (n, 1, '3') FROM t;
SELECT s IN ('x', 'z'), c IN ('x ', 'z'), f IN (0.1, 5), f IN (0.1), id + 1 IN (id, 2, 3000000000) FROM t;
SELECT v IN ('{1,2,3}', '{}'), '1' IN (1, 2), 'a' IN ('a', 'b'), NULL IN (1, 2) FROM t;
SELECT 1 IN (1, true);
SELECT 1 IN (1, 'a');
SELECT id = ANY (v), id <> ALL (v), n > ANY (v), 2 = ANY ('{1,2}'), id = ANY (NULL), id = ALL ('{}') FROM t;
SELECT s = ANY (ARRAY['x']), s LIKE ANY (ARRAY['x%']), 'x' = ANY (ARRAY[s]), id = ANY (ARRAY[1.0]) FROM t;
SELECT 1 = ANY (1);
SELECT 1 + ANY ('{1}');
SELECT 1 = ANY (ARRAY['a']);
SELECT ARRAY[1] = ANY ('{1}');

-- Rows.
SELECT (1, 2) = (1, 2), (1, NULL) = (1, 2), (1, NULL) = (2, 2), (1, NULL) <> (2, 2), ROW(1) < ROW(2), (1, 'a') = (1.0, 'a');
SELECT (1, 2) < (1, 3), (1, 2) <= (1, 2), (1, NULL) < (2, 0), (1, NULL) < (1, 0), (NULL, 1) > (1, 2), (1, 2, 3) >= (1, 2, 4);
SELECT id FROM t WHERE (id + 0, n) > (1, 1.5);
SELECT (id, s) IN ((1, 'x'), (2, 'z')), (id + 1, s) NOT IN ((2, 'x'), (9, NULL)), (id, n) BETWEEN (1, 2) AND (2, 2) FROM t;
SELECT (1, 2) = (1, 2, 3);
SELECT ROW() = ROW();
SELECT (1, 2) + (1, 2);
SELECT ('a', 'b') ~ ('a', 'b');
SELECT (1, 2) = 1;
SELECT (1, NULL) IS NULL, (1, NULL) IS NOT NULL, (NULL, NULL) IS NULL, (1, 2) IS NOT NULL, ROW() IS NULL;
SELECT r IS NULL, r IS NOT NULL, r IS DISTINCT FROM NULL FROM (SELECT ROW(n, s) AS r FROM t) z;
SELECT (1, NULL) IS DISTINCT FROM (1, NULL), (1, 2) IS NOT DISTINCT FROM (1, 3);
SELECT (ROW(1, 2)).f2, (ROW(1, 2)).*;

-- Conditionals.
SELECT CASE id WHEN 1 THEN 'one' WHEN 2.0 THEN s END, CASE WHEN b THEN 1 ELSE 2.5 END, CASE WHEN b THEN NULL END FROM t;
SELECT CASE WHEN b THEN s ELSE s END, CASE WHEN b THEN s END, CASE WHEN b THEN s ELSE c END, CASE WHEN b THEN c ELSE s END FROM t;
SELECT CASE WHEN id = 1 THEN 0 ELSE 1 / (id - 1) END FROM t;
SELECT CASE '1' WHEN 1 THEN 1 END;
SELECT CASE WHEN 1 THEN 1 END;
SELECT CASE WHEN true THEN 1 ELSE true END;
SELECT coalesce(n, n), coalesce(n, 0), coalesce(s, 'none'), coalesce(NULL, NULL), coalesce(f, n, id) FROM t;
SELECT coalesce(1, 'a');
SELECT coalesce(date '2020-01-01', time '10:00');
SELECT greatest(id, n, NULL), least(s, 'xx'), greatest('a', 'b') FROM t;
SELECT greatest('1'::json, '2');
SELECT nullif(id, 1), nullif(id, 1::int8), nullif(id, 1.0), nullif(n, 2), nullif(s, 'x'), nullif(c, 'x'), nullif('a', 'b') FROM t;
SELECT nullif(f, 2), nullif(id + 1, 2), nullif(NULL, 1), nullif(id, f) FROM t;

-- Arrays and subscripts.
SELECT ARRAY[1, 2.5], ARRAY['a', NULL], ARRAY[s, s], ARRAY[s, 'longer'], ARRAY[]::int[], ARRAY['1', 2.5]::int[] FROM t;
SELECT ARRAY[];
SELECT ARRAY[1, true];
SELECT ARRAY[1]::date[];
-- unsupported
SELECT ARRAY[[1], [2]];
-- unsupported
SELECT ARRAY[v] FROM t;
SELECT v[1], v[0], v[NULL], v['2'], v[1.6], v[2:], v[:2], v[:], v[3:1], t.v[id], (v[2:3])[1] FROM t;
SELECT (ARRAY[s])[1], (ARRAY[s])[1:1], ('1 2'::int2vector)[0] FROM t;
SELECT v[true] FROM t;
SELECT id[1] FROM t;
SELECT j['a'], j['a'][1]['b'], j[0], j['a'][-1], j[s] FROM t;
SELECT j[1:2] FROM t;
SELECT j[1.5] FROM t;
