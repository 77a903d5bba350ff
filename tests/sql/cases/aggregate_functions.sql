-- The aggregates: types of results, NULLs, special values and overflow.
CREATE TABLE measures (id int PRIMARY KEY, s int2, i int4, b int8, r float4, d float8, n numeric, t text, f bool, v interval);
INSERT INTO measures VALUES (1, 1, 2147483647, 9223372036854775807, 0.1, 0.1, 1.5, 'b', true, '1 mon'), (2, 6, 2147483647, 9223372036854775807, 0.2, 0.7, 2.250, '', false, '1 day 01:00'), (3, -3, 5, 1, 7, 1e3, -10, 'a', true, '1 s'), (4, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
SELECT count(*), count(s), count(NULL), count('a'), sum(s), sum(i), sum(b), sum(r), sum(d), sum(n), sum(v) FROM measures;
SELECT avg(s), avg(i), avg(b), avg(r), avg(d), avg(n), avg(v) FROM measures;
SELECT min(s), max(b), min(r), max(n), min(t), max(t::varchar), max(t::char(2)), min(t::name), max(v), min(ARRAY[s]), max(t::bytea), min('a') FROM measures;
SELECT bool_and(f), bool_or(f), every(f), bit_and(s), bit_or(i), bit_xor(b), any_value(id / 5) FROM measures;
SELECT string_agg(t, ',' ORDER BY id), string_agg(t, NULL ORDER BY id), string_agg(t::bytea, '\x00' ORDER BY id), array_agg(n ORDER BY id) FROM measures;
SELECT var_pop(s), var_samp(i), variance(b), stddev_pop(s), stddev_samp(i), stddev(n), variance(n), stddev(r), var_pop(d), stddev_pop(d) FROM measures;
SELECT count(*), sum(i), sum(n), sum(d), sum(v), avg(i), avg(d), min(t), bool_and(f), string_agg(t, ''), array_agg(i), var_pop(n), stddev(d) FROM measures WHERE id > 4;
SELECT var_pop(n), var_samp(n), stddev_pop(i), var_pop(d), stddev(d), avg(n) FROM measures WHERE id = 1;
SELECT sum(x), avg(x), variance(x), max(x), min(x) FROM unnest('{1,inf}'::numeric[]) x;
SELECT sum(x), avg(x), variance(x), max(x), min(x) FROM unnest('{inf,-inf,1}'::float8[]) x;
SELECT sum(x), avg(x) FROM unnest('{1 day,infinity}'::interval[]) x;
SELECT min(x), max(x) FROM unnest('{1.0,1.00}'::numeric[]) x;
SELECT sum(x) FROM unnest('{1e308,1e308}'::float8[]) x;
SELECT avg(x) FROM unnest('{1e200,-1e200}'::float8[]) x;
SELECT sum(x) FROM unnest('{3e38,3e38}'::float4[]) x;
SELECT sum(x) FROM unnest('{infinity,-infinity}'::interval[]) x;
SELECT sum(t) FROM measures;
SELECT max(f) FROM measures;
SELECT avg(f) FROM measures;
SELECT string_agg(i, ',') FROM measures;
SELECT array_agg('a');
SELECT max(gen_random_uuid());
-- unsupported
SELECT array_agg(ARRAY[i]) FROM measures;
-- unsupported
SELECT corr(d, d) FROM measures;
