-- Defaults and checks are stored as text, which ORMs compare with what they expect.
CREATE TYPE mood AS ENUM ('a', 'b');
CREATE TABLE t (
  a int DEFAULT -1,
  b bigint DEFAULT 5,
  c smallint DEFAULT 0,
  d numeric(5, 2) DEFAULT 1.5,
  e numeric DEFAULT 10,
  f float8 DEFAULT 1.5,
  g varchar(10) DEFAULT 'x',
  h char(3) DEFAULT 'y',
  i text DEFAULT NULL,
  j varchar(4) DEFAULT NULL,
  k timestamptz DEFAULT CURRENT_TIMESTAMP,
  l timestamp DEFAULT now(),
  m date DEFAULT CURRENT_DATE,
  n bool DEFAULT 'f',
  o int[] DEFAULT '{}',
  p text[] DEFAULT ARRAY['a'],
  q mood DEFAULT 'a',
  r jsonb DEFAULT '{}',
  s bigint DEFAULT '5',
  u int DEFAULT '7',
  v float4 DEFAULT '1',
  w numeric DEFAULT -1.5,
  x interval DEFAULT '1 day',
  y text DEFAULT 'a'::varchar(3),
  z int DEFAULT 1 + 2,
  aa bigint DEFAULT 5000000000,
  ab text DEFAULT CURRENT_USER,
  ac timestamp DEFAULT LOCALTIMESTAMP(3),
  ad timestamp DEFAULT (now() AT TIME ZONE 'utc'),
  ae text DEFAULT 5,
  af numeric DEFAULT '3',
  ag varchar[] DEFAULT ARRAY[]::varchar[],
  ah text DEFAULT E'it''s \\ \n',
  ai uuid DEFAULT gen_random_uuid(),
  aj timestamptz DEFAULT CURRENT_TIMESTAMP(3),
  ak bytea DEFAULT 'ab',
  al timestamptz DEFAULT now() + interval '1 hour',
  am timestamp DEFAULT timezone('utc', now()),
  an int DEFAULT -2147483648,
  ao timestamptz DEFAULT statement_timestamp());
INSERT INTO t DEFAULT VALUES RETURNING a, b, c, d, e, f, g, h, i, j, n, o, p, r, s, u, v, w, x, y, z, aa, ae, af, ag, ah, ak, an;
SELECT adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef;
ALTER TABLE t ADD CHECK (a IN (1, 2)) NOT VALID;
ALTER TABLE t ADD CHECK (g IN ('a', 'b')) NOT VALID;
ALTER TABLE t ADD CHECK (g NOT IN ('a', 'b')) NOT VALID;
ALTER TABLE t ADD CHECK (b BETWEEN 1 AND 5) NOT VALID;
ALTER TABLE t ADD CHECK (a NOT BETWEEN 1 AND 2) NOT VALID;
ALTER TABLE t ADD CHECK (d > 0) NOT VALID;
ALTER TABLE t ADD CHECK (f > 0) NOT VALID;
ALTER TABLE t ADD CHECK (length(g) > 0) NOT VALID;
ALTER TABLE t ADD CHECK (g LIKE 'a%') NOT VALID;
ALTER TABLE t ADD CHECK (g NOT ILIKE 'a!%' ESCAPE '!') NOT VALID;
ALTER TABLE t ADD CHECK (g <> '') NOT VALID;
ALTER TABLE t ADD CHECK (i IS NOT NULL OR NOT n) NOT VALID;
ALTER TABLE t ADD CHECK (a IS DISTINCT FROM 3) NOT VALID;
ALTER TABLE t ADD CHECK (a IS NOT DISTINCT FROM b) NOT VALID;
ALTER TABLE t ADD CHECK (n IS TRUE) NOT VALID;
ALTER TABLE t ADD CHECK (n IS NOT FALSE) NOT VALID;
ALTER TABLE t ADD CHECK (nullif(a, 1) > 0) NOT VALID;
ALTER TABLE t ADD CHECK (CASE a + 1 WHEN 1 THEN true ELSE false END) NOT VALID;
ALTER TABLE t ADD CHECK (CASE WHEN a = 1 THEN n END) NOT VALID;
ALTER TABLE t ADD CHECK (coalesce(a, b) > 0) NOT VALID;
ALTER TABLE t ADD CHECK (o[1] > 0) NOT VALID;
ALTER TABLE t ADD CHECK (o[1:2] = o) NOT VALID;
ALTER TABLE t ADD CHECK (-a < 0) NOT VALID;
ALTER TABLE t ADD CHECK (extract(year FROM m) > 1) NOT VALID;
ALTER TABLE t ADD CHECK (q <> 'a') NOT VALID;
ALTER TABLE t ADD CHECK (q IN ('a', 'b')) NOT VALID;
ALTER TABLE t ADD CHECK (b IN (1, 2)) NOT VALID;
ALTER TABLE t ADD CHECK (a IN (b, c)) NOT VALID;
ALTER TABLE t ADD CHECK (a IN (1)) NOT VALID;
ALTER TABLE t ADD CHECK (a::text ~ 'x') NOT VALID;
ALTER TABLE t ADD CHECK (h = 'a') NOT VALID;
ALTER TABLE t ADD CHECK (h IN ('a', 'b')) NOT VALID;
ALTER TABLE t ADD CHECK (greatest(a, 1) > 0) NOT VALID;
ALTER TABLE t ADD CHECK (a = ANY (o)) NOT VALID;
ALTER TABLE t ADD CHECK (i LIKE ANY (p)) NOT VALID;
ALTER TABLE t ADD CHECK (position('a' IN i) > 0) NOT VALID;
ALTER TABLE t ADD CHECK (d IN (1, 2)) NOT VALID;
ALTER TABLE t ADD CHECK (i SIMILAR TO 'a') NOT VALID;
ALTER TABLE t ADD CHECK (a > 0 AND b > 0 AND c > 0) NOT VALID;
ALTER TABLE t ADD CHECK (r ->> 'a' = 'b') NOT VALID;
ALTER TABLE t ADD CHECK (char_length(i) + 1 BETWEEN 1 AND 9) NOT VALID;
ALTER TABLE t ADD CHECK (trim(i) <> '') NOT VALID;
ALTER TABLE t ADD CHECK (substring(i FROM 1 FOR 2) = '') NOT VALID;
ALTER TABLE t ADD CHECK (num_nonnulls(a, i) = 1) NOT VALID;
ALTER TABLE t ADD CHECK ((a IS NULL) = (b IS NULL)) NOT VALID;
ALTER TABLE t ADD CHECK (m > '2020-01-01') NOT VALID;
ALTER TABLE t ADD CHECK (true) NOT VALID;
SELECT conname, conkey, pg_get_expr(conbin, conrelid) FROM pg_constraint WHERE conrelid = 't'::regclass;

-- The text means the same in every session.
SET TimeZone = 'Asia/Tokyo';
SET extra_float_digits = -10;
CREATE TABLE zoned (a timestamptz DEFAULT '2020-01-01 09:00' CHECK (a <= '2020-01-01 09:00'), b float8 DEFAULT '0.123456789012', c mood DEFAULT 'b');
SET TimeZone = 'America/Lima';
RESET extra_float_digits;
SET search_path = '';
INSERT INTO public.zoned DEFAULT VALUES RETURNING a, b, c::text;
INSERT INTO public.zoned VALUES ('2020-01-01 00:00:01+00');
