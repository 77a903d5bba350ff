-- The queries of a small shop.
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL, city varchar(20), born date, meta jsonb, tags text[]);
CREATE TABLE orders (id bigserial PRIMARY KEY, customer int REFERENCES customers ON DELETE CASCADE, total numeric(8,2), at timestamptz, state char(4));
INSERT INTO customers (name, city, born, meta, tags) VALUES ('Ann Lee', 'Oslo', '1990-02-28', '{"vip": true, "n": [1, 2]}', '{a,b}'), ('bob', NULL, '2000-02-29', '{}', '{}'), ('Émile', 'Oslo', NULL, NULL, NULL);
INSERT INTO orders (customer, total, at, state) SELECT 1 + i % 2, i * 10.55, timestamptz '2024-01-30 10:00Z' + i * interval '20 hours', (ARRAY['new', 'paid'])[1 + i % 2] FROM generate_series(1, 7) i;
SELECT date_trunc('month', at) AS month, count(*), sum(total), round(avg(total), 2), stddev(total), count(*) FILTER (WHERE state = 'new') FROM orders GROUP BY 1 ORDER BY 1;
SELECT to_char(at, 'YYYY-MM-DD HH24:MI Dy Mon IW Q'), to_char(total, 'FM9,999.00'), extract(dow FROM at), at::date - born, age(at, born), at AT TIME ZONE 'Europe/Oslo' FROM orders o JOIN customers c ON c.id = customer;
SELECT d::date, coalesce(sum(total), 0) FROM generate_series(date '2024-01-30', date '2024-02-03', '1 day') d LEFT JOIN orders ON at::date = d GROUP BY d ORDER BY d;
SELECT DISTINCT ON (customer) * FROM orders ORDER BY customer, at DESC;
SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY customer ORDER BY total DESC) n FROM orders) x WHERE n <= 2;
-- unsupported
SELECT id, count(*) OVER () FROM orders ORDER BY id LIMIT 2;
-- unsupported
SELECT id, sum(total) OVER (PARTITION BY customer ORDER BY id), lag(total) OVER (ORDER BY id) FROM orders;
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY total) FROM orders;
SELECT c.name, string_agg(o.id::text, ',' ORDER BY o.id DESC), array_agg(DISTINCT state), json_agg(o ORDER BY o.id) FILTER (WHERE o.id IS NOT NULL), bool_or(total > 50), jsonb_object_agg(coalesce(o.id, 0), total) FROM customers c LEFT JOIN orders o ON o.customer = c.id GROUP BY c.id;
SELECT row_to_json(c), to_jsonb(c) - 'meta', c::text FROM customers c;
SELECT * FROM customers WHERE meta @> '{"vip": true}' OR meta ? 'x' OR 'a' = ANY (tags) OR tags && '{z}' OR name ILIKE 'é%' OR name ~* '^B';
SELECT name, t, n FROM customers, unnest(tags) WITH ORDINALITY u (t, n);
SELECT * FROM jsonb_to_recordset('[{"a": 1, "b": "x", "c": [1]}, {"a": "2"}]') AS x (a int, b text, c jsonb);
SELECT * FROM json_to_record('{"a": 1, "b": ["x"]}') AS x (a int, b text[]);
-- unsupported
SELECT * FROM json_populate_recordset(NULL::customers, '[{"id": 1}]');
-- unsupported
SELECT jsonb_path_query_first(meta, '$.n[0]') FROM customers;
-- unsupported
SELECT json_object('a': 1), '1' IS JSON;
SELECT initcap(name), upper(name), split_part(name, ' ', -1), lpad(id::text, 5, '0'), regexp_replace(lower(name), '[^a-z]+', '-', 'g'), concat_ws(', ', name, city), left(md5(name), 6), format('%-10s|%L|%I', name, city, name), translate(name, 'É', 'E'), string_to_array(name, ' '), starts_with(name, 'A'), casefold(name), to_hex(id), ascii(name) FROM customers;
SELECT * FROM orders WHERE (at, id) > ('2024-02-01', 2) ORDER BY at, id FETCH FIRST 2 ROWS ONLY;
-- unsupported
SELECT customer FROM orders ORDER BY customer FETCH FIRST 1 ROW WITH TIES;
SELECT (date '2024-01-01', date '2024-02-01') OVERLAPS (at, interval '1 day') FROM orders;
SELECT date_bin('15 min', at, '2000-01-01'), make_date(2024, 2, 29), justify_interval(at - '2020-01-01'), to_timestamp(1e9), extract(epoch FROM at), date_part('year', at), isfinite(at), to_date('05 Dec 2000', 'DD Mon YYYY') FROM orders;
-- unsupported
SELECT corr(id, total), covar_pop(id, total), regr_slope(id, total) FROM orders;
SELECT any_value(1), bit_or(id), every(true), min(tags), max(name), variance(id), min(born) FROM customers;
SELECT pg_typeof(total * 1.1), pg_typeof(id / 2.0), pg_size_pretty(123456789::bigint), gcd(4, 6), random(1, 1), trunc(total, 1), div(total, 3), log(2, 8), factorial(5) FROM orders;
-- unsupported
SELECT city, count(*) FROM customers GROUP BY ROLLUP (city);
WITH RECURSIVE x AS (SELECT 1 a), y AS (SELECT a FROM x) SELECT * FROM y;
WITH moved AS (DELETE FROM orders WHERE total < 20 RETURNING *), logged AS (INSERT INTO orders (customer, total) SELECT customer, -total FROM moved RETURNING id) SELECT * FROM moved, logged;
UPDATE orders o SET total = v.total FROM (VALUES (2, 1.5), (3, 2.5)) v (id, total) WHERE v.id = o.id RETURNING o.id, v.*, old.total, new.total;
UPDATE orders SET total = total + 1 RETURNING old.total, new.total, (SELECT name FROM customers WHERE id = old.customer);
WITH gone AS (DELETE FROM orders o USING customers c WHERE c.id = o.customer AND o.id > 5 RETURNING o.id, c.name) SELECT * FROM gone, gone g;
UPDATE customers SET meta = jsonb_set(coalesce(meta, '{}'), '{a}', '1') || '{"b": 2}', tags = array_append(tags, 'c') RETURNING *;
UPDATE customers SET meta['c'] = '3' RETURNING meta;
-- unsupported
INSERT INTO customers (id, name) VALUES (1, 'x'), (9, 'y') ON CONFLICT (id) DO UPDATE SET name = excluded.name WHERE customers IS DISTINCT FROM excluded RETURNING id, old.name, new.name;
-- unsupported
INSERT INTO customers (id, name) VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET name = excluded.name RETURNING xmax = 0;
INSERT INTO customers (id, name) SELECT * FROM unnest('{20,21}'::int[], '{p,q}'::text[]) RETURNING customers.*;
DELETE FROM orders WHERE id IN (SELECT id FROM orders ORDER BY id LIMIT 1 FOR UPDATE) RETURNING id;
CREATE VIEW oslo AS SELECT id, name FROM customers WHERE city = 'Oslo';
-- unsupported
SELECT customers.count FROM customers;
-- unsupported
SELECT c.to_jsonb FROM customers c WHERE id = 9;
-- unsupported
SELECT name(c) FROM customers c WHERE id = 9;
SELECT count(DISTINCT (customer, state)), count(o.*), array_agg(o.id ORDER BY o.id) FROM orders o;
-- unsupported
SELECT array_agg(tags) FROM customers WHERE id = 1;
-- unsupported
SELECT concat(VARIADIC tags), jsonb_extract_path_text(meta, VARIADIC '{n,0}') FROM customers;
-- unsupported
SELECT jsonb_set('{}', '{a}', '1', create_if_missing => true);
SELECT substring(name FROM '\w+$'), overlay(name PLACING 'x' FROM 2), name SIMILAR TO '(A|b)%', name LIKE ANY ('{A%}') FROM customers;
SELECT at AT LOCAL FROM orders;
-- unsupported
SELECT txid_current() > 0;
-- unsupported
SELECT hashtext('a');
SELECT 0x1F, 1_000, 1e3, .5, 5., -2147483648, 9223372036854775808, - - 1, 2 ^ 3 ^ 2, 'a'
 'b', $x$a'b$x$, E'\x41\u00e9\101', U&'d\0061t', N'x';
SELECT * FROM json_to_recordset('[{"a": "1.26", "b": "x", "c": "x", "d": {"e" : 1}}, {"a": null, "b": 12, "c": null}, {}]') x (a numeric(2,1), b char(3), c json, d text);
SELECT id, x.* FROM customers LEFT JOIN LATERAL jsonb_to_record(meta) x (vip bool, n int[]) ON true;
SELECT * FROM json_to_record('{"a": "{1}", "b": [], "c": [null, "2020-01-01"]}') AS (a int[], b text[], c date[]);
SELECT * FROM json_to_record('{"a": 1}') x (a int[]);
SELECT * FROM json_to_record('{"a": "abc"}') x (a varchar(2));
SELECT * FROM json_to_record('[]') x (a int);
SELECT * FROM jsonb_to_recordset('{}') x (a int);
SELECT * FROM jsonb_to_recordset('[null]') x (a int);
SELECT * FROM jsonb_to_recordset(NULL) x (a int);
SELECT * FROM jsonb_to_record(NULL) x (a int);
SELECT * FROM jsonb_to_record('{}'::json) x (a int);
SELECT * FROM jsonb_to_record('{}') x (a int, a text);
SELECT interval '1 ago';
CREATE TABLE samples (g int, x int, j jsonb);
INSERT INTO samples VALUES (1, 3, NULL), (1, 1, '{"a": {"b": 1}}'), (1, 10, '{}'), (1, NULL, '{"a": {}}'), (2, NULL, '[1]'), (3, 2, '1');
SELECT g, percentile_cont(0.3) WITHIN GROUP (ORDER BY x DESC), percentile_disc(0.5) WITHIN GROUP (ORDER BY x::text), mode() WITHIN GROUP (ORDER BY x), percentile_disc(0) WITHIN GROUP (ORDER BY x) FILTER (WHERE x > 1), percentile_cont(NULL) WITHIN GROUP (ORDER BY x) FROM samples GROUP BY g;
SELECT mode() WITHIN GROUP (ORDER BY g DESC), percentile_cont(1) WITHIN GROUP (ORDER BY g) FROM samples;
SELECT percentile_cont(1.5) WITHIN GROUP (ORDER BY x) FROM samples;
SELECT percentile_cont(x) WITHIN GROUP (ORDER BY x) FROM samples;
UPDATE samples SET j['a']['c'][2] = '"x"', j['d'] = NULL WHERE g = 1 RETURNING j;
UPDATE samples SET j[3]['0'] = '1', j[-1][1] = '2' WHERE g = 2 RETURNING j;
UPDATE samples SET j[-9] = '1' WHERE g = 2;
UPDATE samples SET j['a'] = '1' WHERE g = 2;
UPDATE samples SET j[0] = '1' WHERE g = 3;
UPDATE samples SET j['d']['e'] = '1' WHERE g = 1;
UPDATE samples SET j[NULL] = '1';
UPDATE samples SET j['a'] = 1;
