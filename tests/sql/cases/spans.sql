-- Conditions and orders that an index answers.
CREATE TABLE t (id int PRIMARY KEY, up int, down int, s varchar(8), n numeric, f float8, c char(3), flag boolean);
CREATE UNIQUE INDEX ON t (up);
CREATE INDEX ON t (down DESC, up NULLS FIRST);
CREATE INDEX ON t (s);
CREATE INDEX ON t (n);
CREATE INDEX ON t (f DESC NULLS LAST);
CREATE INDEX ON t (c);
CREATE INDEX ON t (flag);
INSERT INTO t VALUES
  (-2147483648, 5, 1, '', 1.0, 0, 'a', true), (-1, NULL, 1, 'a', 1.00, '-0', 'a ', false), (0, NULL, NULL, 'ab', -1, 'NaN', 'ab', NULL),
  (1, 1, 2, 'a%', 'NaN', 1.5, '', true), (2, 2, 2, 'b', NULL, '-Infinity', NULL, false), (3, 3, NULL, NULL, 2.5, NULL, 'b', NULL),
  (255, 255, 3, 'aé', 1e20, 'Infinity', 'a', true), (2147483647, -1, 2, U&'a\+10FFFFb', 0, -1, 'abc', true);

SELECT id FROM t WHERE id = 1;
SELECT id FROM t WHERE id = 1 AND id = 2;
SELECT id FROM t WHERE id = NULL;
SELECT id FROM t WHERE id = 4294967297;
SELECT id FROM t WHERE id < 4294967297 AND id > -4294967297;
SELECT id FROM t WHERE 1 < id AND 255 >= id;
SELECT id FROM t WHERE id BETWEEN 3 AND 1;
SELECT id FROM t WHERE id NOT BETWEEN 0 AND 3 ORDER BY id DESC;
SELECT id FROM t WHERE id IN (3, 1, NULL, 3, 99) ORDER BY id DESC;
SELECT id FROM t WHERE id NOT IN (3, 1);
SELECT id FROM t WHERE id = ANY ('{}'::int[]);
SELECT id FROM t WHERE id = ANY (NULL::int[]);
SELECT id FROM t WHERE id > ANY ('{2,0}'::bigint[]) ORDER BY id;
SELECT id FROM t WHERE id IN (1, 2, 3) AND id IN (2, 3, 255) AND id < 3;
SELECT id FROM t WHERE id = 1 OR id >= 1 AND id < 3 OR id = 2 OR id <= -1 ORDER BY id;

-- Other kinds of numbers against integers.
SELECT id FROM t WHERE id = 2.0;
SELECT id FROM t WHERE id = 1.5;
SELECT id FROM t WHERE id > 1.5 AND id < 3.4;
SELECT id FROM t WHERE id >= -0.5 AND id <= 2.5::float8;
SELECT id FROM t WHERE id < 1e30 AND id > -1e30;
SELECT id FROM t WHERE id < 'NaN'::numeric;
SELECT id FROM t WHERE id > 'Infinity'::float8;
SELECT id FROM t WHERE id IN (1, 2.0, 2.6, 1e30);

-- NULL, and the directions of columns.
SELECT id FROM t WHERE up IS NULL;
SELECT id FROM t WHERE up IS NOT NULL ORDER BY up DESC;
SELECT id FROM t WHERE up = 1 OR up IS NULL;
SELECT id FROM t WHERE up IS NOT DISTINCT FROM NULL;
SELECT id FROM t WHERE up IS NOT DISTINCT FROM 2;
SELECT id FROM t WHERE up > 2 ORDER BY up NULLS FIRST;
SELECT id FROM t ORDER BY up, id;
SELECT id FROM t ORDER BY up DESC, id DESC;
SELECT id FROM t ORDER BY up DESC, id;
SELECT id FROM t ORDER BY up NULLS FIRST, id;
SELECT id FROM t WHERE down < 3 ORDER BY down DESC, up NULLS FIRST;
SELECT id FROM t WHERE down >= 2 ORDER BY down, up DESC NULLS LAST;
SELECT id FROM t WHERE down = 1 AND up < 9;
SELECT id FROM t WHERE down IS NULL AND up IS NULL;
SELECT id FROM t WHERE down IN (1, 2) AND up IN (1, 5, -1) ORDER BY up;
SELECT id FROM t WHERE (down = 1 OR down > 1) AND up = 2;
SELECT id FROM t WHERE (down, up) > (2, 1);
SELECT id FROM t WHERE (down, up) IN ((2, 1), (1, 5), (3, 1));
SELECT count(*) FROM t WHERE down = 2;
SELECT id FROM t WHERE down = ANY (ARRAY(SELECT generate_series(2, 200))) AND up = ANY (ARRAY(SELECT generate_series(2, 200)));

-- Several indexes.
SELECT id FROM t WHERE up = 1 OR s = 'a%' OR id = 2;
SELECT id FROM t WHERE (up = 1 OR s = 'b') AND flag;

-- Other types.
SELECT id FROM t WHERE s = 'a';
SELECT id FROM t WHERE s = 'far too long for the column';
SELECT id FROM t WHERE s > '' AND s < 'b' ORDER BY s;
SELECT id FROM t WHERE s LIKE 'a%';
SELECT id FROM t WHERE s LIKE 'a_';
SELECT id FROM t WHERE s LIKE 'a\%';
SELECT id FROM t WHERE s LIKE 'a!%' ESCAPE '!';
SELECT id FROM t WHERE s LIKE '';
SELECT id FROM t WHERE s LIKE U&'a\+10FFFF%';
SELECT id FROM t WHERE s LIKE ANY ('{b%,ab,%é}');
SELECT id FROM t WHERE s NOT LIKE 'a%';
SELECT id, n FROM t WHERE n = 1;
SELECT id FROM t WHERE n > 1 ORDER BY n;
SELECT id, f FROM t WHERE f = 0;
SELECT id FROM t WHERE f > 0 ORDER BY f;
SELECT id FROM t WHERE f <= 'NaN' ORDER BY f DESC, id;
SELECT id FROM t WHERE c = 'a  ';
SELECT id FROM t WHERE c = 'a '::text;
SELECT id FROM t WHERE c LIKE 'a _';
SELECT id FROM t WHERE flag ORDER BY id;
SELECT id FROM t WHERE NOT flag;

PREPARE between_ids (bigint, numeric) AS SELECT id FROM t WHERE id >= $1 AND id < $2;
EXECUTE between_ids (1, 2.5);
EXECUTE between_ids (NULL, 2.5);
EXECUTE between_ids (1, NULL);
PREPARE matching (text, int[]) AS SELECT id FROM t WHERE s LIKE $1 OR up = ANY ($2);
EXECUTE matching ('%b', '{1}');
EXECUTE matching (NULL, NULL);

-- Scans see the earlier writes of their transaction.
BEGIN;
UPDATE t SET up = up + 1000 WHERE up > 1;
DELETE FROM t WHERE up = 1;
SELECT id, up FROM t WHERE up > 0 ORDER BY up DESC;
ROLLBACK;

-- Dates and local times against instants, around a change of the clocks.
CREATE TABLE times (at timestamp PRIMARY KEY, day date);
CREATE INDEX ON times (day);
INSERT INTO times VALUES ('2024-03-10 01:59', '2024-03-09'), ('2024-03-10 02:30', '2024-03-10'), ('2024-03-10 03:10', '2024-03-11'), ('2024-06-01', '2024-06-01'), ('infinity', 'infinity');
SET TIME ZONE 'America/New_York';
-- With an index, PostgreSQL misses the times that the clocks skip.
SET enable_indexscan = off;
SET enable_bitmapscan = off;
SELECT * FROM times WHERE at > timestamptz '2024-03-10 03:20';
SELECT * FROM times WHERE at = timestamptz '2024-03-10 03:30';
SELECT * FROM times WHERE at = timestamptz '2024-06-01 04:00Z';
SELECT * FROM times WHERE at < timestamptz 'infinity' AND at >= date '2024-06-01';
SELECT * FROM times WHERE day > timestamp '2024-03-09 12:00' AND day < timestamptz '2024-03-11 00:01';
SELECT * FROM times WHERE day = timestamptz '2024-06-01';
