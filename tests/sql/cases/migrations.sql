-- What the tools for migrations send.

-- Rails.
CREATE TABLE "schema_migrations" ("version" character varying NOT NULL PRIMARY KEY);
CREATE TABLE "users" ("id" bigserial primary key, "email" character varying DEFAULT '' NOT NULL, "admin" boolean DEFAULT FALSE, "settings" jsonb DEFAULT '{}', "tags" character varying[] DEFAULT '{}', "balance" decimal(10,2) DEFAULT 0.0, "created_at" timestamp(6) NOT NULL DEFAULT CURRENT_TIMESTAMP);
CREATE UNIQUE INDEX "index_users_on_email" ON "users" ("email");
CREATE TABLE "posts" ("id" uuid DEFAULT gen_random_uuid() NOT NULL PRIMARY KEY, "user_id" bigint NOT NULL, "title" text, CONSTRAINT "fk_rails_5b5ddfd518" FOREIGN KEY ("user_id") REFERENCES "users" ("id"));
INSERT INTO "users" ("email","created_at") VALUES ('a@b.c', '2024-01-01 10:00:00.123456') ON CONFLICT ("email") DO UPDATE SET created_at=(CASE WHEN ("users"."admin" IS NOT DISTINCT FROM excluded."admin") THEN "users".created_at ELSE CURRENT_TIMESTAMP END) RETURNING "id";
ALTER TABLE "posts" ALTER COLUMN "title" TYPE character varying(80), ALTER COLUMN "title" SET DEFAULT 'x', ALTER "title" SET NOT NULL;
ALTER TABLE "posts" RENAME TO "articles";
ALTER INDEX "posts_pkey" RENAME TO "articles_pkey";
ALTER TABLE "public"."users_id_seq" RENAME TO "people_id_seq";
SELECT setval('"public"."people_id_seq"', (SELECT max(id) FROM users), true);
SELECT a.attname, format_type(a.atttypid, a.atttypmod), pg_get_expr(d.adbin, d.adrelid), a.attnotnull FROM pg_attribute a LEFT JOIN pg_attrdef d ON a.attrelid = d.adrelid AND a.attnum = d.adnum WHERE a.attrelid = '"users"'::regclass AND a.attnum > 0 ORDER BY a.attnum;
SET intervalstyle = iso_8601;
SELECT interval '1 year 2 months 3 days 04:05:06.5', interval '0', interval '-1 day 2 hours', interval '-0.5 s', ARRAY[interval '1 h'], interval '1 h'::text, to_json(interval '1 h'), interval 'infinity';
RESET intervalstyle;
SET SESSION timezone TO 'UTC';

-- Prisma.
CREATE SCHEMA IF NOT EXISTS "public";
CREATE TYPE "Role" AS ENUM ('USER', 'ADMIN');
CREATE TABLE "User" ("id" SERIAL NOT NULL, "role" "Role" NOT NULL DEFAULT 'USER', "roles" "Role"[] DEFAULT ARRAY['USER']::"Role"[], "names" TEXT[] DEFAULT ARRAY[]::TEXT[], "price" DECIMAL(65,30) NOT NULL DEFAULT 0, "at" TIMESTAMP(3) NOT NULL DEFAULT '2020-01-01', CONSTRAINT "User_pkey" PRIMARY KEY ("id"));
INSERT INTO "public"."User" ("role") VALUES (CAST('ADMIN'::text AS "public"."Role")) RETURNING "public"."User"."id", "public"."User"."role"::text, "public"."User"."roles"::text[], price;
BEGIN;
CREATE TYPE "Role_new" AS ENUM ('USER', 'ADMIN', 'GUEST');
ALTER TABLE "User" ALTER COLUMN "role" DROP DEFAULT, ALTER COLUMN "roles" DROP DEFAULT;
ALTER TABLE "User" ALTER COLUMN "role" TYPE "Role_new" USING ("role"::text::"Role_new");
ALTER TABLE "User" ALTER COLUMN "roles" TYPE "Role_new"[] USING ("roles"::text::"Role_new"[]);
ALTER TYPE "Role" RENAME TO "Role_old";
ALTER TYPE "Role_new" RENAME TO "Role";
DROP TYPE "Role_old";
ALTER TABLE "User" ALTER COLUMN "role" SET DEFAULT 'GUEST';
COMMIT;
ALTER TABLE "User" DROP CONSTRAINT "User_pkey", ALTER COLUMN "id" DROP DEFAULT, ALTER COLUMN "id" SET DATA TYPE TEXT, ADD CONSTRAINT "User_pkey" PRIMARY KEY ("id");
DROP SEQUENCE "User_id_seq";
SELECT "t1"."id", "t2"."posts" FROM "public"."User" AS "t1" LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG("d"), '[]') AS "posts" FROM (SELECT JSONB_BUILD_OBJECT('id', "t3"."id", 'role', "t3"."role") AS "d" FROM "User" "t3" WHERE "t1"."id" = "t3"."id" LIMIT 5) AS "t4") AS "t2" ON true;
SELECT COUNT(*) AS "_count._all" FROM (SELECT "public"."User"."id" FROM "public"."User" WHERE 1=1 OFFSET 0) AS "sub";

-- A new label cannot be used before its commit, unless its type is new too.
BEGIN;
ALTER TYPE "Role" ADD VALUE 'OWNER';
SAVEPOINT s;
SELECT 'OWNER'::"Role";
ROLLBACK TO s;
SELECT enum_range(NULL::"Role");
ROLLBACK TO s;
ALTER TABLE "User" ALTER role SET DEFAULT 'OWNER';
ROLLBACK TO s;
SELECT enum_first(NULL::"Role"), 'USER'::"Role";
RELEASE s;
CREATE TYPE fresh AS ENUM ('a');
ALTER TYPE fresh ADD VALUE 'b';
SELECT 'b'::fresh;
COMMIT;
SELECT 'OWNER'::"Role";

-- Alembic and Flyway.
CREATE TABLE alembic_version (version_num VARCHAR(32) NOT NULL, CONSTRAINT alembic_version_pkc PRIMARY KEY (version_num));
INSERT INTO alembic_version (version_num) VALUES ('ae1027a6acf') RETURNING alembic_version.version_num;
UPDATE alembic_version SET version_num='27c6a30d7c24' WHERE alembic_version.version_num = 'ae1027a6acf';
CREATE TABLE "public"."flyway_schema_history" ("installed_rank" INT NOT NULL, "version" VARCHAR(50), "installed_on" TIMESTAMP NOT NULL DEFAULT now(), "success" BOOLEAN NOT NULL) WITH (OIDS=FALSE);
ALTER TABLE "public"."flyway_schema_history" ADD CONSTRAINT "flyway_schema_history_pk" PRIMARY KEY ("installed_rank");
SELECT * FROM "public"."flyway_schema_history" FOR UPDATE;
SELECT COUNT(*) FROM pg_namespace WHERE nspname='public';
SELECT set_config('search_path', 'public', false);
SET ROLE NONE;
SET ROLE postgres;
RESET ROLE;
BEGIN;
LOCK TABLE flyway_schema_history IN ACCESS EXCLUSIVE MODE;
ROLLBACK;

-- Written by hand.
CREATE TABLE events (id int GENERATED ALWAYS AS IDENTITY (START WITH 10), kind varchar(9) CHECK (CASE kind WHEN 'a' THEN true WHEN 'b' THEN id > 1 END), at timestamptz DEFAULT '2020-06-01 12:00Z' CHECK (at > '2000-01-01 00:00Z'), n int CHECK (CASE n WHEN 1 THEN NULL ELSE n END > 0));
SET TIME ZONE 'Asia/Tokyo';
SELECT column_default FROM information_schema.columns WHERE table_name = 'events';
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'events'::regclass;
RESET TIME ZONE;
-- unsupported
ALTER TABLE events ALTER kind SET STATISTICS 1000;
-- unsupported
ALTER TABLE events ALTER kind SET STORAGE EXTERNAL;
-- unsupported
ALTER TABLE events SET (autovacuum_vacuum_scale_factor = 0.01);
ALTER TABLE events OWNER TO postgres;
ALTER TYPE "Role" OWNER TO postgres;
ALTER SCHEMA public OWNER TO postgres;
ALTER TABLE ONLY events ADD CONSTRAINT u UNIQUE (n);
CREATE INDEX IF NOT EXISTS i ON ONLY events USING btree (at DESC NULLS LAST);
-- unsupported
CREATE INDEX ON events USING hash (kind);
-- unsupported
CREATE INDEX ON events (n) INCLUDE (kind);
-- unsupported
REINDEX TABLE events;
ANALYZE events;
DROP TRIGGER IF EXISTS t ON events;
-- unsupported
DROP FUNCTION IF EXISTS f();
DROP MATERIALIZED VIEW IF EXISTS m;
-- unsupported
DROP EXTENSION IF EXISTS hstore;
-- unsupported
DROP DOMAIN IF EXISTS d;
DROP INDEX CONCURRENTLY IF EXISTS i;
COMMENT ON COLUMN events.n IS NULL;
-- unsupported
CREATE TABLE child (a int, b int, FOREIGN KEY (a) REFERENCES events (n) ON DELETE SET NULL (a));
ALTER TABLE events ADD COLUMN IF NOT EXISTS n int, ADD x int NOT NULL DEFAULT 0 CHECK (x >= 0), DROP COLUMN IF EXISTS y;
CREATE TABLE tmp AS SELECT * FROM events WITH NO DATA;
CREATE TABLE t2 AS TABLE events;
CREATE TABLE t3 AS VALUES (1, 'a');
CREATE TABLE nothing ();
INSERT INTO nothing DEFAULT VALUES;
SELECT * FROM nothing;
CREATE SEQUENCE s START 5;
-- unsupported
SELECT last_value, is_called FROM s;
CREATE TABLE pair (id int PRIMARY KEY, a int, b int, wait interval DEFAULT '90 min');
-- unsupported
ALTER TABLE pair ALTER a TYPE int USING b, ALTER b TYPE int USING a;
ALTER TABLE pair ALTER a TYPE bigint, ALTER b TYPE text;
ALTER TABLE pair ALTER b ADD GENERATED ALWAYS AS IDENTITY;
CREATE VIEW grouped AS SELECT id, a, count(*) FROM pair GROUP BY id;
ALTER TABLE pair DROP CONSTRAINT pair_pkey;
ALTER TABLE pair DROP CONSTRAINT pair_pkey CASCADE;
SELECT * FROM grouped;
SET intervalstyle = iso_8601;
SELECT column_default FROM information_schema.columns WHERE table_name = 'pair';
DROP TRIGGER IF EXISTS t ON missing;
ALTER TYPE missing OWNER TO CURRENT_USER;
CREATE TYPE string AS ENUM ('a');
SELECT 'a'::string;
CREATE TABLE shown (v varchar(9) CHECK (length(trim(v)) > 0), d date CHECK (d <= now()), t text CHECK (overlay(t placing 'a' from 1 for 2) <> ''), a int[] CHECK (a[:2] <> a[2:]), n int CHECK (position('a' in t) > n));
SELECT pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'shown'::regclass;
DROP MATERIALIZED VIEW IF EXISTS shown;
