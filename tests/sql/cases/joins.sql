-- Joins, by key, by index and from memory.
CREATE TABLE teams (id int PRIMARY KEY, name varchar(10) UNIQUE, budget numeric);
CREATE TABLE people (id bigint PRIMARY KEY, team int, boss int, name text, pay numeric);
CREATE INDEX ON people (team);
CREATE TABLE notes (person smallint, body text);
CREATE TABLE nothing (id int);
INSERT INTO teams VALUES (1, 'red', 10.0), (2, 'blue', 20), (3, 'green', NULL), (4, NULL, 10.00);
INSERT INTO people VALUES (1, 1, NULL, 'red', 10), (2, 1, 1, 'bob', 20.0), (3, 2, 1, 'cy', NULL), (4, NULL, 3, 'di', 5), (5, 9, 3, NULL, 10);
INSERT INTO notes VALUES (1, 'a'), (1, 'a'), (3, 'b'), (NULL, 'c'), (7, NULL);

SELECT * FROM teams, people;
SELECT * FROM teams t JOIN people p ON p.team = t.id;
SELECT * FROM teams t JOIN people p ON p.team = t.id WHERE t.id = 1;
SELECT * FROM teams t JOIN people p ON p.team = t.id WHERE t.name = 'blue';
SELECT * FROM teams t JOIN people p ON p.name = t.name;
SELECT * FROM teams t JOIN people p ON p.pay = t.budget;
SELECT * FROM teams t JOIN people p ON p.pay = t.id * 5;
SELECT * FROM teams t JOIN people p ON p.id = t.budget / 10;
SELECT * FROM teams t JOIN people p ON p.team < t.id;
SELECT * FROM teams t JOIN people p ON p.team = t.id OR p.boss = t.id;
SELECT * FROM teams t JOIN people p ON p.pay IS NOT DISTINCT FROM t.budget;
SELECT * FROM teams t, people p WHERE (p.team = t.id AND p.pay > 10) OR (p.team = t.id AND t.name = 'blue');
SELECT * FROM people p JOIN notes n ON n.person = p.id JOIN teams t ON t.id = p.team;
SELECT * FROM people p JOIN notes n ON n.person = p.boss WHERE p.team = 1;
SELECT a.id, b.id, c.id FROM people a, people b, people c WHERE a.boss = b.id AND b.boss = c.id;
SELECT * FROM people p, notes n WHERE p.id = n.person AND n.person = 1;
SELECT * FROM people p, notes n WHERE p.id = n.person AND n.person = 1 AND p.id = 3;
SELECT * FROM teams, nothing;
SELECT * FROM teams t JOIN people p ON false;
SELECT p.id, t.name FROM people p JOIN teams t ON t.id = p.team ORDER BY p.id DESC LIMIT 2;
SELECT t.id, p.id FROM teams t JOIN people p ON t.id = p.team ORDER BY t.id, p.id DESC LIMIT 2;
SELECT t.id, p.id FROM teams t JOIN people p ON t.id = p.team WHERE t.id = 1 ORDER BY p.id DESC;

-- Outer joins.
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team;
SELECT * FROM people p RIGHT JOIN teams t ON t.id = p.team;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team AND t.budget > 10;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team AND p.pay > 10;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE t.budget > 10;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE t.id IS NULL;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE coalesce(t.budget, 0) < 15;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE t.id = 1 OR p.id = 4;
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE t.id <> ALL ('{}'::int[]);
SELECT * FROM people p LEFT JOIN teams t ON t.id = p.team WHERE t.id NOT IN (SELECT id FROM nothing);
SELECT * FROM people p LEFT JOIN teams t ON t.id = 2;
SELECT * FROM people p LEFT JOIN teams t ON false;
SELECT * FROM people p LEFT JOIN nothing n ON n.id = p.id;
SELECT * FROM people p LEFT JOIN notes n ON n.person = p.id;
SELECT * FROM teams t LEFT JOIN people p ON p.team = t.id LEFT JOIN notes n ON n.person = p.id;
SELECT * FROM teams t LEFT JOIN (people p JOIN notes n ON n.person = p.id) ON p.team = t.id;
SELECT * FROM teams t LEFT JOIN (people p LEFT JOIN notes n ON n.person = p.id) ON p.team = t.id AND n.body IS NULL;
SELECT * FROM teams t LEFT JOIN people p ON p.team = t.id JOIN notes n ON n.person = p.id;
SELECT * FROM teams t LEFT JOIN (SELECT team, 1 AS one, coalesce(pay, 0) AS pay FROM people) p ON p.team = t.id;
SELECT * FROM teams t LEFT JOIN (SELECT team, 1 AS one FROM people) p ON p.team = t.id WHERE one IS NULL;
SELECT * FROM teams t LEFT JOIN (SELECT team, count(*) FROM people GROUP BY team) p ON p.team = t.id;
SELECT * FROM teams t LEFT JOIN (SELECT * FROM people ORDER BY id LIMIT 2) p ON p.team = t.id;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id AND p.pay > t.budget;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id WHERE t.id > 1;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id WHERE p.id > 2;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id WHERE p.id > 1 AND t.id > 0;
SELECT * FROM teams FULL JOIN people USING (id) WHERE id > 3;
SELECT * FROM teams FULL JOIN nothing ON true;
SELECT * FROM teams FULL JOIN notes ON false;
SELECT * FROM teams t FULL JOIN people p ON p.team < t.id;
SELECT * FROM teams t FULL JOIN people p ON p.team = t.id FULL JOIN notes n ON n.person = p.id;

-- Lateral joins.
SELECT t.id, p.* FROM teams t, LATERAL (SELECT id FROM people WHERE team = t.id ORDER BY id DESC LIMIT 1) p;
SELECT t.id, p.* FROM teams t LEFT JOIN LATERAL (SELECT id, t.id AS copy FROM people WHERE boss = t.id) p ON true;
SELECT t.id, p.* FROM teams t, LATERAL (SELECT count(*), sum(pay) FROM people WHERE boss = t.id) p;
SELECT t.id, n FROM teams t, generate_series(2, t.id) n;
SELECT t.id, n, p.name FROM teams t, generate_series(2, t.id) n, people p WHERE p.id = n AND p.team = 1;
SELECT * FROM teams t, LATERAL (SELECT t.id + 1 AS a) x, LATERAL (SELECT x.a * 2 AS b) y WHERE b > 4;
SELECT t.id, x.* FROM teams t, LATERAL (SELECT p.id, q.id FROM people p JOIN (SELECT DISTINCT person + t.id AS id FROM notes) q USING (id)) x;

-- More rows than a batch has.
CREATE TABLE many (id int PRIMARY KEY, next int, kind int);
INSERT INTO many SELECT n, n * 7 % 3100, n % 5 FROM generate_series(1, 3000) n;
SELECT count(*), sum(a.id::bigint * b.next) FROM many a JOIN many b ON b.id = a.next;
SELECT count(*), count(c.id), sum(c.kind) FROM many a LEFT JOIN many b ON b.id = a.next LEFT JOIN many c ON c.id = b.next + a.kind;
SELECT count(*), sum(m.next + t.id) FROM teams t JOIN many n ON n.kind = t.id JOIN many m ON m.id = n.next + t.id;
SELECT count(*), sum(m.next) FROM teams t, generate_series(1, 500) n, many m WHERE m.id = n * t.id AND m.kind <> t.id;
SELECT count(*), sum(b.id) FROM many a JOIN many b ON b.next = a.next + 1;
SELECT count(*), sum(m.next) FROM (SELECT id, kind, count(*) AS c FROM many GROUP BY id) g JOIN many m ON m.id = g.kind + g.c;
