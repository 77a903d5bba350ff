-- PostgreSQL needs each REFRESH. On kv-sql it does nothing, so equal rows show that the views are current.
CREATE TABLE sales (id int PRIMARY KEY, shop text, units int, price numeric(8, 2), weight float8);
INSERT INTO sales VALUES (1, 'north', 2, 1.50), (2, 'north', NULL, 2.25), (3, NULL, 7, NULL), (4, 'south', -2, 0);
CREATE MATERIALIZED VIEW large (sale, label) AS SELECT id, upper(shop) || '!' FROM sales WHERE units > 1 WITH NO DATA;
CREATE MATERIALIZED VIEW shops AS SELECT shop, count(*) AS n, count(units) AS known, sum(units) AS units, avg(units) AS mean,
  sum(price) AS price, avg(price) AS mean_price, sum(units::int8) FILTER (WHERE price > 1) AS dear FROM sales GROUP BY shop WITH NO DATA;
CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(units) + 1 AS more FROM sales WHERE shop <> 'west' WITH NO DATA;
CREATE MATERIALIZED VIEW busy AS SELECT id % 2 AS odd, shop FROM sales GROUP BY 1, 2 HAVING count(*) > 1 WITH NO DATA;
CREATE VIEW everything AS SELECT 'large' AS name, to_json(v)::text FROM large v UNION ALL SELECT 'shops', to_json(v)::text FROM shops v
  UNION ALL SELECT 'total', to_json(v)::text FROM total v UNION ALL SELECT 'busy', to_json(v)::text FROM busy v;
REFRESH MATERIALIZED VIEW large; REFRESH MATERIALIZED VIEW shops; REFRESH MATERIALIZED VIEW total; REFRESH MATERIALIZED VIEW busy;
TABLE everything ORDER BY 1, 2;
TABLE shops ORDER BY 1;
SELECT label FROM large WHERE sale = 1;
SELECT units FROM shops WHERE shop = 'north';
SELECT units FROM shops WHERE shop IS NULL;
SELECT id, n FROM sales JOIN shops USING (shop) ORDER BY 1;

BEGIN;
INSERT INTO sales VALUES (5, 'north', 3, 'NaN'), (6, 'east', 2147483647, 1), (8, 'east', 2147483647, 1);
UPDATE sales SET shop = 'west', id = 40 WHERE id = 4;
SAVEPOINT s;
DELETE FROM sales;
ROLLBACK TO s;
INSERT INTO sales VALUES (1, 'x', 9) ON CONFLICT (id) DO UPDATE SET units = excluded.units;
REFRESH MATERIALIZED VIEW large; REFRESH MATERIALIZED VIEW shops; REFRESH MATERIALIZED VIEW total; REFRESH MATERIALIZED VIEW busy;
TABLE everything ORDER BY 1, 2;
COMMIT;
TABLE everything ORDER BY 1, 2;
DELETE FROM sales WHERE id IN (3, 5);
ALTER TABLE sales RENAME units TO pieces;
ALTER TABLE sales DROP weight, ADD note text DEFAULT 'none';
UPDATE sales SET pieces = pieces - 1;
REFRESH MATERIALIZED VIEW large; REFRESH MATERIALIZED VIEW shops; REFRESH MATERIALIZED VIEW total; REFRESH MATERIALIZED VIEW busy;
TABLE everything ORDER BY 1, 2;
TRUNCATE sales;
REFRESH MATERIALIZED VIEW large; REFRESH MATERIALIZED VIEW shops; REFRESH MATERIALIZED VIEW total; REFRESH MATERIALIZED VIEW busy;
TABLE everything ORDER BY 1, 2;

-- A view follows cascades, and a new primary key.
CREATE TABLE lines (sale int REFERENCES sales ON DELETE CASCADE, n int, weight float8);
CREATE MATERIALIZED VIEW doubled AS SELECT n * 2 AS n FROM lines WITH NO DATA;
INSERT INTO sales VALUES (1), (2);
INSERT INTO lines VALUES (1, 1), (2, 2), (2, 3);
ALTER TABLE lines ADD PRIMARY KEY (n);
DELETE FROM sales WHERE id = 1;
UPDATE lines SET n = 4 WHERE n = 3;
REFRESH MATERIALIZED VIEW doubled;
TABLE doubled ORDER BY 1;

INSERT INTO large VALUES (1);
UPDATE large SET label = '';
DELETE FROM large;
TRUNCATE large;
SELECT * FROM large FOR UPDATE;
DROP VIEW large;
DROP TABLE large;
DROP MATERIALIZED VIEW everything;
DROP MATERIALIZED VIEW large;
DROP TABLE lines;
ALTER TABLE sales DROP pieces;
ALTER TABLE sales ALTER shop TYPE varchar;
REFRESH MATERIALIZED VIEW sales;
CREATE OR REPLACE VIEW large AS SELECT 1;
CREATE MATERIALIZED VIEW large AS TABLE sales WITH NO DATA;
CREATE MATERIALIZED VIEW IF NOT EXISTS large AS TABLE sales WITH NO DATA;
ALTER MATERIALIZED VIEW busy RENAME TO crowded;
COMMENT ON MATERIALIZED VIEW crowded IS 'many';
SELECT matviewname, ispopulated, hasindexes FROM pg_matviews ORDER BY 1;
SELECT relkind, obj_description(oid) FROM pg_class WHERE relname = 'crowded';
SELECT table_name FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 1;

-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT max(n) FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT sum(weight) FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT count(DISTINCT n) FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT n FROM lines, sales;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT a.n FROM lines a, lines b;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT n, now() FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT n FROM lines WHERE n IN (SELECT sale FROM lines);
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT n FROM lines LIMIT 1;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT row_number() OVER () FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS SELECT generate_series(1, n) FROM lines;
-- unsupported
CREATE MATERIALIZED VIEW no AS TABLE doubled;
-- unsupported
CREATE INDEX ON doubled (n);

DROP TABLE sales, lines CASCADE;
SELECT count(*) FROM pg_matviews;
