# Table locks and advisory locks.

setup { CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0); }
teardown { DROP TABLE IF EXISTS t; }

session a
setup { BEGIN; }
step a_read { SELECT * FROM t ORDER BY id; }
step a_one { UPDATE t SET n = 1 WHERE id = 1; }
step a_exclusive { LOCK t IN EXCLUSIVE MODE; }
step a_advisory { SELECT pg_advisory_xact_lock_shared(1), pg_advisory_lock(2); }
step a_unlock { SELECT pg_advisory_unlock(2), pg_advisory_unlock(2); }
step a_commit { COMMIT; }

session b
step b_read { SELECT * FROM t ORDER BY id; }
step b_one { UPDATE t SET n = 2 WHERE id = 1; }
step b_alter { ALTER TABLE t ADD note text DEFAULT 'x'; }
step b_index { CREATE UNIQUE INDEX ON t (n); }
step b_try { SELECT pg_try_advisory_xact_lock_shared(1), pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock(0, 2); }
step b_advisory { SELECT pg_advisory_xact_lock(2); }

permutation a_read b_alter a_one a_commit b_read
permutation a_one b_index a_commit
permutation a_exclusive b_read b_one a_commit
permutation a_advisory b_try b_advisory a_commit a_unlock
