# Table locks and advisory locks.

setup { CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0); }
setup { ALTER TABLE t ADD CONSTRAINT own FOREIGN KEY (id) REFERENCES t NOT VALID; }
teardown { DROP TABLE IF EXISTS t; }

session a
setup { BEGIN; }
step a_read { SELECT * FROM t ORDER BY id; }
step a_one { UPDATE t SET n = 1 WHERE id = 1; }
step a_exclusive { LOCK t IN EXCLUSIVE MODE; }
step a_serializable { SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; }
step a_all { LOCK t; }
step a_mutex { SELECT pg_advisory_xact_lock(2); }
step a_advisory { SELECT pg_advisory_xact_lock_shared(1), pg_advisory_lock(2); }
step a_unlock { SELECT pg_advisory_unlock(2), pg_advisory_unlock(2); }
step a_commit { COMMIT; }

session b
step b_read { SELECT * FROM t ORDER BY id; }
step b_one { UPDATE t SET n = 2 WHERE id = 1; }
step b_alter { ALTER TABLE t ADD note text DEFAULT 'x'; }
step b_index { CREATE UNIQUE INDEX ON t (n); }
step b_begin { BEGIN; }
step b_all { LOCK t; }
step b_harmless { ALTER TABLE t VALIDATE CONSTRAINT own; COMMENT ON TABLE t IS 'x'; GRANT SELECT ON t TO PUBLIC; }
step b_commit { COMMIT; }
step b_try { SELECT pg_try_advisory_xact_lock_shared(1), pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock(0, 2); }
step b_advisory { SELECT pg_advisory_xact_lock(2); }

permutation a_read b_alter a_one a_commit b_read
permutation a_one b_index a_commit
permutation a_exclusive b_read b_one a_commit
permutation a_advisory b_try b_advisory a_commit a_unlock
permutation a_one b_harmless a_commit b_read
permutation b_begin b_harmless a_one a_commit b_commit
permutation a_read b_begin b_read a_all b_all b_commit a_commit
permutation a_serializable a_read b_begin b_advisory b_one a_mutex b_commit a_read a_commit
