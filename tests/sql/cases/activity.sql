-- What a session sees of itself in pg_stat_activity.
SET application_name = 'shop';
SELECT application_name, state, query, wait_event, backend_type, usename, xact_start = now(), query_start >= backend_start
FROM pg_stat_activity WHERE pid = pg_backend_pid();
RESET application_name;
SELECT pg_sleep(0.01), pg_sleep(-1), pg_sleep(NULL);
SELECT clock_timestamp() - now() >= '50 ms' FROM pg_sleep(0.05);
SELECT pg_cancel_backend(0), pg_terminate_backend(0);
SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(1);
