# The anomalies that tell READ COMMITTED from REPEATABLE READ, as Martin Kleppmann's Hermitage lists them.

setup { CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10), (2, 20); }
teardown { DROP TABLE t; }

session a
step a_committed { BEGIN; }
step a_repeatable { BEGIN ISOLATION LEVEL REPEATABLE READ; }
step a_read { SELECT * FROM t ORDER BY id; }
step a_write { UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n; }
step a_delete { DELETE FROM t WHERE n = 20 RETURNING id; }
step a_lock { SELECT t.id, t.n * 2, u.n FROM t LEFT JOIN t u ON u.n = t.n + 10 ORDER BY t.id FOR SHARE OF t; }
step a_join { UPDATE t SET n = t.n + v.more FROM (VALUES (1, 100), (2, 200)) v (id, more) WHERE t.id = v.id AND t.n < 25 RETURNING t.*; }
step a_commit { COMMIT; }

session b
setup { BEGIN; }
step b_write { UPDATE t SET n = n + 10; }
step b_insert { INSERT INTO t VALUES (3, 30); }
step b_commit { COMMIT; }
step b_abort { ROLLBACK; }

# Aborted and intermediate reads, read skew, and phantoms.
permutation a_committed b_write a_read b_abort a_read a_commit
permutation a_committed a_read b_write b_insert b_commit a_read a_commit
permutation a_repeatable a_read b_write b_insert b_commit a_read a_commit
# Lost updates.
permutation a_committed b_write a_write b_commit a_commit
permutation a_repeatable b_write a_write b_commit a_commit
permutation a_repeatable b_write a_write b_abort a_commit
# Conditions on rows that change.
permutation a_committed b_write a_delete b_commit a_read a_commit
permutation a_repeatable a_read b_write b_commit a_delete a_commit
permutation a_committed b_write a_join b_commit a_commit
permutation a_committed a_lock b_write a_commit b_commit
