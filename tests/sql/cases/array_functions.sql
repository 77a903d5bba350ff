-- Functions and operators on arrays.
CREATE TABLE lists (id int PRIMARY KEY, a int[]);
INSERT INTO lists VALUES (1, '{1,2,NULL,2}'), (2, '{}'), (3, NULL), (4, '[0:1]={2,5}');
SELECT id, a[0], a[1], a[9], a[NULL], a[1:2], a[3:1], a[:1], a[2:] FROM lists;
SELECT id, a || 7, 7 || a, a || a, a || NULL::int[], '{}'::int[] || a, ARRAY[1.5] || a, a || '{8}' FROM lists;
SELECT id, array_append(a, NULL), array_prepend(1, a), array_cat(NULL, a) FROM lists;
SELECT id, a @> '{2}', a <@ '{1,2,5}', a && '{5,NULL}', a @> '{}', a @> '{NULL}' FROM lists;
SELECT id, cardinality(a), array_ndims(a), array_dims(a), array_lower(a, 1), array_upper(a, 1), array_length(a, 1), array_length(a, 2) FROM lists;
SELECT id, array_position(a, 2), array_position(a, 2, 3), array_position(a, NULL), array_positions(a, 2) FROM lists;
SELECT id, array_remove(a, 2), array_remove(a, NULL), array_replace(a, 2, NULL), array_replace(a, NULL, 0) FROM lists;
SELECT id, array_reverse(a), array_sort(a), array_to_string(a, ','), array_to_string(a, ',', '*'), array_to_string(a, NULL) FROM lists;
SELECT id, unnest(a) FROM lists;
SELECT id, generate_subscripts(a, 1), generate_subscripts(a, 1, true), generate_subscripts(a, 2) FROM lists;
UPDATE lists SET a[6] = 6 RETURNING *;
UPDATE lists SET a[-1] = 0 RETURNING *;
UPDATE lists SET a[NULL] = 0;
UPDATE lists SET a[2000000000] = 0;
SELECT array_fill('x'::text, ARRAY[2]), array_fill(NULL::int, ARRAY[0]), trim_array(ARRAY[1, 2, 3], 1), array_to_string(ARRAY[true], '');
SELECT trim_array(ARRAY[1], 2);
SELECT array_fill(1, ARRAY[2000000000]);
-- unsupported
SELECT array_fill(1, ARRAY[2, 2]);
SELECT ARRAY['1'::json] @> ARRAY['1'::json];
SELECT ARRAY[1] @> ARRAY[1.0];
SELECT ARRAY['a'] || 'b';
