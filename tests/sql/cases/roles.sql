-- Which statement needs which privilege is in tests/privileges.rs.
CREATE ROLE readers;
CREATE USER ann PASSWORD 'secret' IN ROLE readers NOCREATEDB INHERIT;
CREATE ROLE "Bob" LOGIN SUPERUSER PASSWORD NULL;
CREATE ROLE ann;
CREATE ROLE postgres;
CREATE ROLE pg_mine;
CREATE ROLE twice LOGIN NOLOGIN;
ALTER ROLE "Bob" NOSUPERUSER;
ALTER ROLE "Bob" RENAME TO bob;
ALTER ROLE missing LOGIN;
GRANT ann TO readers;
GRANT ann TO ann;
GRANT missing TO ann;
GRANT ann TO PUBLIC;
SELECT rolname, rolsuper, rolcanlogin, rolpassword FROM pg_roles WHERE oid >= 16384;
SELECT usename, usesuper FROM pg_user;
SELECT pg_get_userbyid(roleid), pg_get_userbyid(member) FROM pg_auth_members WHERE member >= 16384;
SELECT pg_has_role('ann', 'readers', 'MEMBER'), pg_has_role('readers', 'ann', 'USAGE');
CREATE TABLE t (id serial, secret text);
INSERT INTO t VALUES (1, 'x');
CREATE VIEW v AS SELECT id FROM t;
GRANT SELECT, UPDATE ON ALL TABLES IN SCHEMA public TO readers;
REVOKE ALL ON t FROM readers;
GRANT INSERT ON t TO PUBLIC;
GRANT USAGE ON t TO ann;
GRANT FLY ON t TO ann;
GRANT SELECT ON SEQUENCE t TO ann;
GRANT SELECT ON missing TO ann;
GRANT SELECT ON t TO missing;
SELECT relname, relacl::text FROM pg_class WHERE relname IN ('t', 'v', 't_id_seq');
SELECT has_table_privilege('ann', 'v', 'SELECT'), has_table_privilege('ann', 't', 'SELECT'), has_table_privilege('ann', 't', 'SELECT, INSERT'), has_table_privilege('public', 't', 'INSERT WITH GRANT OPTION'), has_schema_privilege('ann', 'public', 'USAGE'), has_database_privilege('ann', 'postgres', 'CREATE');
SET ROLE ann;
SELECT current_user, session_user, current_schema;
TABLE v;
TABLE public.v;
RESET ALL;
SHOW role;
SET SESSION AUTHORIZATION DEFAULT;
SHOW role;
BEGIN;
SET LOCAL ROLE ann;
RESET ALL;
COMMIT;
SHOW role;
SELECT set_config('role', 'missing', false);
GRANT USAGE, CREATE ON SCHEMA public TO ann, bob;
SET ROLE ann;
-- A view reads with the privileges of its owner.
TABLE v;
TABLE t;
CREATE VIEW mine AS TABLE t;
TABLE mine;
GRANT INSERT ON t TO bob;
GRANT SELECT ON t_id_seq TO bob;
CREATE TABLE own (id int GENERATED ALWAYS AS IDENTITY, n serial);
CREATE TEMP TABLE scratch AS SELECT 1;
DROP TABLE scratch;
ALTER TABLE own OWNER TO bob;
ALTER ROLE ann PASSWORD 'other';
ALTER ROLE ann SUPERUSER;
ALTER ROLE bob PASSWORD 'other';
RESET ROLE;
ALTER TABLE own OWNER TO bob;
ALTER SEQUENCE own_n_seq OWNER TO ann;
ALTER TABLE own ADD more serial;
SELECT relname, pg_get_userbyid(relowner) FROM pg_class WHERE relname LIKE 'own%';
SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 'public';
CREATE SCHEMA AUTHORIZATION ann;
BEGIN;
SET LOCAL ROLE ann;
SELECT current_schema;
COMMIT;
SELECT current_user, current_schema;
DROP ROLE bob;
DROP ROLE postgres;
DROP ROLE missing;
DROP ROLE IF EXISTS missing;
DROP ROLE CURRENT_USER;
REVOKE ALL ON v FROM readers;
DROP ROLE readers;
SELECT count(*) FROM pg_auth_members WHERE member >= 16384;
GRANT ALL ON DATABASE postgres TO bob;
SET ROLE bob;
CREATE SCHEMA of_bob;
DISCARD ALL;
SELECT current_user;
-- unsupported
CREATE ROLE refused CREATEROLE;
-- unsupported
CREATE ROLE refused VALID UNTIL '2000-01-01';
-- unsupported
CREATE ROLE refused PASSWORD 'md500000000000000000000000000000000';
-- unsupported
ALTER ROLE postgres PASSWORD 'secret';
-- unsupported
GRANT SELECT ON t TO ann WITH GRANT OPTION;
-- unsupported
GRANT SELECT (id) ON t TO ann;
-- unsupported
GRANT bob TO ann WITH ADMIN OPTION;
-- unsupported
REVOKE SELECT ON t FROM postgres;
-- unsupported
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ann;
