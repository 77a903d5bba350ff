-- Each type, and arrays of it, through rows and keys.
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TABLE t (b bool UNIQUE, i2 int2 UNIQUE, i4 int UNIQUE, i8 int8 UNIQUE, f4 real UNIQUE, f8 float UNIQUE, n numeric UNIQUE, m dec(5,-1) UNIQUE, t text UNIQUE, v varchar(3) UNIQUE, c nchar(3) UNIQUE, y bytea UNIQUE, u uuid UNIQUE, d date UNIQUE, ti time(2) UNIQUE, ts timestamp(0) UNIQUE, tz timestamptz UNIQUE, iv interval day to second(1) UNIQUE, j json, jb jsonb UNIQUE, e mood UNIQUE, o oid UNIQUE, na name UNIQUE, ch "char" UNIQUE);
INSERT INTO t VALUES ('y', -32768, -2147483648, -9223372036854775808, '-0', 'nan', 'nan', 14, '', 'ab  ', 'a', '', '{A0EEBC999C0B4EF8BB6D6BB9BD380A11}', '4713-01-01 BC', '24:00', '-infinity', 'epoch', '1 2:03:04.56', ' {"a" : 1e1} ', '{"b": 1.10, "a": [null], "b": 1e2}', 'ok', -1, 'x', 'xy');
INSERT INTO t VALUES ('off', 32767, 2147483647, 9223372036854775807, 1e-45, 'inf', '-inf', -999994, '😀', 'é', '', 'a\000\\', 'ffffffff-ffff-ffff-ffff-ffffffffffff', 'infinity', '1:02:03.456 pm', '294276-12-31 23:59:59', '1800-01-01 12:00 Europe/Paris', '-infinity', 'null', '"\u00e9\n"', 'sad', 0, '', '');
INSERT INTO t (n, f4, f8) VALUES (0.000, 3.4e38, 5e-324), (1e40, 0.1, 1e15), (-0.00001234, 16777217, 123456789012345678), (10000.00010, 1e6, 0.0001);
SELECT * FROM t;
SELECT t FROM t t;
SELECT x::text FROM t x WHERE b;
SELECT ROW(b, i2, f4, n, v, c, y, u, d, ti, ts, tz, iv, j, jb), to_json(x), to_jsonb(x) FROM t x;
SELECT ARRAY[b], ARRAY[i2], ARRAY[i4], ARRAY[i8], ARRAY[f4], ARRAY[f8], ARRAY[n], ARRAY[m], ARRAY[t], ARRAY[v], ARRAY[c], ARRAY[y], ARRAY[u], ARRAY[d], ARRAY[ti], ARRAY[ts], ARRAY[tz], ARRAY[iv], ARRAY[j], ARRAY[jb], ARRAY[e]::text[], ARRAY[o], ARRAY[na], ARRAY[ch] FROM t;
SELECT '{}'::int[], '[0:1]={1,2}'::int[], '{ a , "b " ,null}'::text[], ARRAY[ROW(1, 'a')], ROW(), ROW(NULL), ROW(ROW(1, ''), ARRAY['a b']);
SELECT min(i2), max(f4), min(n), max(v), min(c), max(y), min(d), max(ti), min(ts), max(tz), min(iv), max(e), max(o), max(na) FROM t;
SELECT max(u) FROM t;
SELECT max(b) FROM t;
SELECT DISTINCT j FROM t;
INSERT INTO t (n) VALUES (0);
INSERT INTO t (f4) VALUES (0);
INSERT INTO t (c) VALUES ('a ');
INSERT INTO t (iv) VALUES ('26:03:04.6');
INSERT INTO t (iv) VALUES ('3') RETURNING iv;
INSERT INTO t (jb) VALUES ('{"b": 100.0, "a": [null]}');
INSERT INTO t (v) VALUES (1234);
INSERT INTO t (t, i4) VALUES (true, 2.5) RETURNING t, i4;
INSERT INTO t (b) VALUES (1);
INSERT INTO t (u) VALUES ('a'::text);
CREATE TABLE a (v varchar(2)[], n numeric(3,1) ARRAY[3], i interval year[], c char(2)[]);
INSERT INTO a VALUES ('{a}', '{1.25}', '{14 mons}', '{a}') RETURNING *;
INSERT INTO a (v) VALUES (ARRAY['abc']);
INSERT INTO a (i) VALUES ('{1}') RETURNING i;
SELECT '1'::text::interval year, CAST('1' AS interval hour);
SELECT 1::float(24), 1::float(25), 'a'::national character varying(2), 'ab'::character, '1'::int8::bool;
-- unsupported
SELECT '10:00'::time with time zone;
-- unsupported
SELECT 1::money;
-- unsupported
SELECT NULL::bit varying;
SELECT 'a'::citext;
-- unsupported
SELECT NULL::information_schema.sql_identifier;
-- unsupported
SELECT NULL::pg_class;
SELECT NULL::serial;
-- unsupported
SELECT pg_input_is_valid('x', 'int');
-- unsupported
SELECT int4pl(1, 2), textcat('a', 'b');
-- unsupported
SELECT int4in('1');
-- unsupported
SELECT textout('a');
SELECT float8(1), text(1), bool(1);
-- unsupported
SELECT array_agg(1) OVER ();
-- unsupported
SELECT lag(1);
-- unsupported
SELECT rank(1) WITHIN GROUP (ORDER BY 1);
-- unsupported
SELECT ntile(2) OVER (), first_value(1) OVER ();
-- unsupported
SELECT to_tsvector('a') @@ 'a';
-- unsupported
SELECT 'a' @@ 'a';
-- unsupported
SELECT '{}'::jsonb @? '$';
-- unsupported
SELECT daterange('2020-01-01', NULL);
-- unsupported
SELECT point(1, 2) <-> point(0, 0);
-- unsupported
SELECT 'a' ~<~ 'b', 'a' ^@ 'a';
-- unsupported
SELECT 'a' COLLATE "en_US";
SELECT 'a' COLLATE ucs_basic;
-- unsupported
SELECT * FROM pg_catalog.pg_stat_io LIMIT 0;
-- unsupported
SELECT * FROM generate_series(1, 2) AS g (a int);
-- unsupported
SELECT * FROM jsonb_each('{}') AS g (a int);
-- unsupported
SELECT nonexistent(a => 1);
SELECT * FROM t WHERE CURRENT OF c;
-- unsupported
SELECT system_user, xmlcomment('a');
