-- SET, SHOW and RESET.
SHOW timezone;
SHOW TIME ZONE;
SHOW datestyle;
SHOW search_path;
SHOW standard_conforming_strings;
SHOW server_encoding;
SHOW max_identifier_length;
SHOW SESSION AUTHORIZATION;
SHOW missing;
SET missing = 1;
RESET missing;
SET server_version = '1';
SET integer_datetimes = off;
SET TIME ZONE 'europe/berlin';
SHOW TimeZone;
SELECT timestamptz '2020-06-01 12:00+00';
SET TIME ZONE -7;
SHOW TimeZone;
SELECT timestamptz '2020-06-01 12:00+00';
SET TIME ZONE 5.5;
SELECT timestamptz '2020-06-01 12:00+00', current_setting('timezone');
SET TIME ZONE INTERVAL '-08:00' HOUR TO MINUTE;
SELECT timestamptz '2020-06-01 12:00+00', current_setting('timezone');
SET timezone = '+02:00';
SELECT timestamptz '2020-06-01 12:00+00', current_setting('timezone');
SET TIME ZONE 'Nowhere/Land';
SET TIME ZONE LOCAL;
SHOW TimeZone;
SET search_path = A, "B c", 'D', "$user";
SHOW search_path;
SET search_path = '';
SHOW search_path;
CREATE TABLE t (a int);
SET SCHEMA 'public';
SHOW search_path;
SELECT set_config('search_path', 'a,,b', false);
SELECT set_config('search_path', ' Pg_Catalog , "public"', false);
SELECT current_schemas(false);
SET search_path TO DEFAULT;
SET statement_timeout = 90000;
SHOW statement_timeout;
SET statement_timeout = '1.5 min';
SHOW statement_timeout;
SET statement_timeout = '2h';
SELECT setting, unit FROM pg_settings WHERE name = 'statement_timeout';
SET statement_timeout = -1;
SET statement_timeout = '1 week';
SET statement_timeout = '100d';
SET statement_timeout = 1, 2;
SET statement_timeout = 0;
SHOW statement_timeout;
SET work_mem = 65536;
SHOW work_mem;
SET work_mem = '1kB';
SET random_page_cost = 1.1;
SHOW random_page_cost;
SET enable_seqscan = of;
SHOW enable_seqscan;
SET enable_seqscan = maybe;
SET synchronous_commit = false;
SHOW synchronous_commit;
SET client_min_messages = WARNING;
SHOW client_min_messages;
SET client_min_messages = loud;
SET extra_float_digits = 0;
SELECT 0.1::float8 + 0.2;
SET extra_float_digits = 4;
SET extra_float_digits = 3;
SELECT 0.1::float8 + 0.2;
SET application_name = 'café';
SHOW application_name;
SET NAMES 'utf-8';
SET client_encoding = unicode;
SHOW client_encoding;
SET client_encoding = 'sql_ascii';
SHOW client_encoding;
SET client_encoding = 'morse';
SET datestyle = iso, us;
SET datestyle = 'ISO';
SET datestyle = 'roman';
SET intervalstyle = postgres;
SET standard_conforming_strings = true;
SET ROLE NONE;
RESET ROLE;
SET SESSION AUTHORIZATION DEFAULT;
RESET ALL;
SHOW work_mem;
-- unsupported
SET datestyle = 'German';
-- unsupported
SET datestyle = 'ISO, DMY';
-- unsupported
SET client_encoding = 'LATIN1';
-- unsupported
SET standard_conforming_strings = off;
-- unsupported
SET bytea_output = 'escape';
SET ROLE somebody;
-- unsupported
SET transaction_timeout = '1s';
-- unsupported
SET wal_sender_timeout = 0;
-- unsupported
SHOW wal_level;

-- Names that an application makes up.
SHOW app.tenant;
SELECT current_setting('app.tenant', true);
SET app.tenant = 42;
SHOW app.tenant;
SELECT current_setting('APP.Tenant');
RESET app.tenant;
SHOW app.tenant;
SELECT set_config('app.1', 'x', false);
SELECT set_config('app.local', 'x', true), current_setting('app.local');
SHOW app.local;

-- Settings follow their transaction.
BEGIN;
SET app.tenant = 'lasting';
SET LOCAL app.tenant = 'local';
SHOW app.tenant;
COMMIT;
SHOW app.tenant;
BEGIN;
SET app.tenant = 'undone';
ROLLBACK;
SHOW app.tenant;
SELECT set_config('app.tenant', 'undone', false), 1 / (random() * 0)::int;
SHOW app.tenant;
SET LOCAL app.tenant = 'void';
SHOW app.tenant;
BEGIN ISOLATION LEVEL SERIALIZABLE;
RESET ALL;
SHOW transaction_isolation;
ROLLBACK;
SHOW app.tenant;
