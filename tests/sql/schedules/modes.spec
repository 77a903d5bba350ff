# Which row locks, writes and foreign keys wait for each other.

setup {
  CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, note text); INSERT INTO parent VALUES (1, 1), (2, 2);
  CREATE TABLE child (parent int REFERENCES parent);
}
teardown { DROP TABLE child, parent; }

session a
setup { BEGIN; }
step key_share { SELECT id FROM parent WHERE id = 1 FOR KEY SHARE; }
step share { SELECT id FROM parent WHERE id = 1 FOR SHARE; }
step no_key_update { SELECT id FROM parent WHERE id = 1 FOR NO KEY UPDATE; }
step update { SELECT id FROM parent WHERE id = 1 FOR UPDATE; }
step insert { INSERT INTO parent VALUES (3, 3); }
step savepoint { SAVEPOINT s; }
step undo { ROLLBACK TO s; }
step commit { COMMIT; }

session b
step set_note { UPDATE parent SET note = 'x' WHERE id = 1; }
step set_code { UPDATE parent SET code = 9 WHERE id = 1; }
step add_child { INSERT INTO child VALUES (1); }
step same_code { INSERT INTO parent VALUES (4, 3); }
step upsert { INSERT INTO parent VALUES (3, 4) ON CONFLICT (id) DO UPDATE SET note = 'again' RETURNING *; }
step nowait { SELECT id FROM parent ORDER BY id FOR SHARE NOWAIT; }
step skip { SELECT id FROM parent ORDER BY id LIMIT 1 FOR SHARE SKIP LOCKED; }

permutation key_share set_note nowait set_code commit
permutation share skip add_child set_note commit
permutation no_key_update nowait skip add_child commit
permutation update add_child commit
permutation key_share savepoint update set_note undo set_code commit
permutation insert same_code commit
permutation savepoint insert same_code undo commit
permutation insert upsert commit
