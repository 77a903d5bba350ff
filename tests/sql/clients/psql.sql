-- psql's commands that describe the catalog. Sizes are left out, since kv-sql does not know them.
\set ON_ERROR_STOP on
CREATE SCHEMA archive;
CREATE TYPE mood AS ENUM ('sad', 'fine', 'happy');
CREATE TYPE archive.reason AS ENUM ('old', 'wrong');
CREATE SEQUENCE tickets AS integer START 100 INCREMENT 5 CYCLE;
CREATE TABLE merchants (
  id serial PRIMARY KEY,
  token varchar(12) NOT NULL UNIQUE,
  fee_rate numeric(5, 2) DEFAULT 2.75 CHECK (fee_rate >= 0 AND fee_rate < 100 OR token = 'special'),
  mood mood DEFAULT 'fine',
  tags text[],
  settings jsonb NOT NULL DEFAULT '{}',
  created timestamptz(3) DEFAULT now()
);
CREATE TABLE "Payments" (
  id bigint GENERATED ALWAYS AS IDENTITY,
  merchant integer REFERENCES merchants ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED,
  "order" char(8),
  state varchar(10) CONSTRAINT known CHECK (state IN ('new', 'paid')),
  amount double precision CHECK ((amount + 1) * 2 > amount - 3),
  obsolete uuid,
  ticket integer DEFAULT nextval('tickets'),
  PRIMARY KEY (merchant, id)
) WITH (fillfactor = 70);
ALTER TABLE "Payments" DROP COLUMN obsolete;
CREATE INDEX by_order ON "Payments" ("order" DESC, amount NULLS FIRST);
CREATE UNIQUE INDEX ON "Payments" (ticket);
CREATE INDEX by_prefix ON merchants (token varchar_pattern_ops);
CREATE TABLE archive.notes (merchant varchar(12) REFERENCES merchants (token), reason archive.reason, note bytea);
CREATE VIEW cheap AS SELECT id, token FROM merchants WHERE fee_rate < 1;
COMMENT ON TABLE merchants IS 'who gets paid';
COMMENT ON COLUMN merchants.token IS 'the public name';
COMMENT ON TYPE mood IS 'how they feel';
COMMENT ON SCHEMA archive IS 'what is done with';
INSERT INTO merchants (token, tags) VALUES ('MR1XAW', '{a,"b c"}') RETURNING id, token, fee_rate, mood, tags;

\d
\d merchants
\d+ merchants
\d "Payments"
\d+ "Payments"
\d archive.*
\d cheap
\d by_order
\d+ merchants_pkey
\d tickets
\d merchants_id_seq
\d "Payments_id_seq"
\dt
\dt archive.*
\dt m*
\di
\dv
\ds
\dm
\dE
\dn
\dn+ archive
\dT
\dT+
\dT archive.*
\dD
\df
\dp
\du
\db
\dg
\du+
\df+
\dP
\dy
\z
\l postgres
SELECT id, fee_rate * 2 AS double FROM merchants \gdesc
SELECT token FROM merchants WHERE id = $1 \bind 1 \g

-- These have sizes, so they only have to work.
\o /dev/null
\d+
\d+ cheap
\dt+
\di+
\l+
\dx
\sv cheap
