-- The example of the README, with the name that PostgreSQL has for STRING.
CREATE TABLE merchants (id INT PRIMARY KEY, token TEXT, fee_rate FLOAT);
INSERT INTO merchants VALUES (10, 'MR1XAW', 2.75);
SELECT token FROM merchants WHERE id = 10;
INSERT INTO merchants VALUES (10, 'again', 1);
SELECT * FROM merchants;
