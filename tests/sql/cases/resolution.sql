-- Which operator or function a call means, and the type that branches have in common.
SELECT 1 + '2', '1.5' + 1.0, '1' = '1', 'a' < 'b', NULL = NULL, 1 = NULL, 2 ^ '3', abs('-1'), round('1.5', 0), @ '-1', + '1';
SELECT '1' + '2';
SELECT NULL + NULL;
SELECT - '1';
SELECT ~ '1';
SELECT '1' % '2';
SELECT trunc('1.5');
SELECT sum('1');
SELECT 1 + '1.5';
SELECT current_date + '1';
SELECT 1 = true;
SELECT 1 = '1'::text;
SELECT 1 + true;
SELECT abs('a'::text);
SELECT abs();
SELECT abs(1, 2);
SELECT no_such_function(1);
SELECT 1 <=> 2;
SELECT '{}'::json = '{}';
SELECT 1::int2 = 1::int8, 1 = 1.0, 1 = 1::float4, 9007199254740993 = 9007199254740992::float8, 1::oid = 1, 'int4'::regtype = 23, 1::oid < 2::int8;
SELECT 'a'::name = 'a'::text, 'a'::varchar = 'a'::name, 'a'::varchar < 'b'::varchar, 'a'::"char" = 'a'::text, 'a'::name = 'a'::bpchar, false < true;
SELECT date '2020-01-01' = timestamp '2020-01-01', date '2020-01-01' < timestamptz '2020-01-01 01:00', timestamp '2020-01-01' >= timestamptz '2020-01-01';
SELECT time '01:00' = interval '1 hour', interval '1 mon' = interval '30 days';
SELECT time '01:00' = date '2020-01-01';
SELECT time '01:00' + time '01:00';
SELECT ARRAY[1, 2] < ARRAY[1, 2, 0], ARRAY[1, NULL] > ARRAY[1, 2], ARRAY[1] = '{1}', '[0:0]={1}'::int[] < '{1}', ARRAY[1.0] = ARRAY[1.00];
SELECT ARRAY[1] = ARRAY[1::int8];
SELECT ARRAY['a'::varchar] = ARRAY['a'::text];
SELECT ARRAY[1] = 1;
SELECT ARRAY['{}'::json] = ARRAY['{}'::json];
SELECT ARRAY[1] || 2.5, ARRAY[1] || '{2}', 1 || 'a', 'a' || 'b', array_append(NULL, NULL), array_append('{1}', 2);
SELECT 1 || 2;
SELECT cardinality('{1}');
SELECT num_nulls(1, NULL, 'a'), num_nonnulls(NULL, 1.5);
SELECT num_nulls();

SELECT coalesce(1, 2.5), coalesce(1::int2, 1::int8), coalesce(1.5, 1::float4), coalesce(NULL, 'a'), coalesce('a'::varchar, 'b'::text), coalesce('a'::char(2), 'b'::text);
SELECT coalesce('a'::name, 'b'::text), coalesce(date '2020-01-01', now()), coalesce(ARRAY[1], ARRAY[1.5]), coalesce(1, 1::oid);
SELECT coalesce(1, true);
SELECT coalesce(1, 'a'::text);
SELECT coalesce(date '2020-01-01', time '01:00');
SELECT coalesce('{}'::json, '{}'::jsonb);
SELECT coalesce(ARRAY[1], ARRAY['a']);

CREATE TYPE size AS ENUM ('small', 'medium', 'large');
CREATE TYPE shade AS ENUM ('dark');
SELECT 'small'::size < 'large', 'large'::size::text, 'medium'::text::size, '{large,small}'::size[], enum_first(NULL::size), enum_last(NULL::size);
SELECT enum_range(NULL::size), enum_range('medium'::size, NULL), enum_range(NULL, 'medium'::size), enum_range('large'::size, 'small');
SELECT 'huge'::size;
SELECT 'small'::size = 'dark'::shade;
SELECT 'small'::size = 'small'::text;
SELECT 'small'::size::int;
SELECT enum_first(NULL);
SELECT min(s), max(s) FROM unnest('{medium,large,small}'::size[]) s;

-- Only PostgreSQL has these.
-- unsupported
SELECT to_tsvector('a');
-- unsupported
SELECT int4pl(1, 2);
-- unsupported
SELECT 'a' @@ 'a';
