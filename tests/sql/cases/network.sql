-- inet and cidr.
CREATE TABLE hosts (address inet PRIMARY KEY, net cidr, others inet[]);
CREATE INDEX ON hosts (net DESC);
INSERT INTO hosts (address) VALUES ('0.0.0.0/0'), ('10.1.2.3'), ('10.1.2.3/8'), ('10.0.0.1/8'), ('10.0.0.0/9'), ('10/8'),
  ('9.255.255.255'), ('010.001.0.0/16'), ('255.255.255.255'), ('192.168.1/24'), ('1.2.3.4./31'), ('::'), ('::/0'), ('::1'), ('::2'),
  ('::1.2.3.4'), ('::ffff:1.2.3.4/120'), ('2001:DB8:0:0:1:0:0:1/64'), ('1:0:2:3:4:5:6:7'), ('ffff::/1');
UPDATE hosts SET net = address, others = ARRAY[address, NULL];
SELECT * FROM hosts ORDER BY address;
SELECT net FROM hosts ORDER BY net DESC;
SELECT address::text, address::varchar(8), address::name, net::text, text(address), address || '', to_json(address) FROM hosts;
SELECT host(address), masklen(net), family(address), network(address), broadcast(address), netmask(address), hostmask(net) FROM hosts;
SELECT set_masklen(address, 7), set_masklen(net, 3), set_masklen(address, -1), address::cidr, net::inet FROM hosts;
SELECT a.address, b.net, a.address << b.net, a.address <<= b.net, a.address >> b.net, a.address >>= b.net, a.address && b.net,
  a.address < b.net, a.address = b.net FROM hosts a, hosts b;
SELECT address FROM hosts WHERE address = '10.1.2.3';
SELECT address FROM hosts WHERE net = '10/8';
SELECT address FROM hosts WHERE net > '10.1.2.3/8'::inet AND address IN ('::1', '10.1.2.3');
SELECT min(address), max(net), count(DISTINCT net) FROM hosts;
SELECT address FROM hosts UNION SELECT net FROM hosts;
INSERT INTO hosts VALUES ('10.1.2.3/32');
SELECT '10'::cidr, '128'::cidr, '192.1'::cidr, '224'::cidr, '225'::cidr, '240'::cidr, '10.1.2'::cidr, '10/24'::cidr, '::1'::cidr;
SELECT '10.1.2.3/8'::cidr;
SELECT '10.1'::inet;
SELECT '10/16'::inet;
SELECT '1.2.3.4.5'::inet;
SELECT '1.2.3.256'::inet;
SELECT '1.2.3.4/33'::inet;
SELECT ' 1.2.3.4'::inet;
SELECT ''::inet;
SELECT '::1/129'::inet;
SELECT '::1/08'::inet;
SELECT set_masklen('1.2.3.4'::inet, 33);
SELECT '1.2.3.4'::inet::bytea;
SELECT address + address FROM hosts;
-- unsupported
SELECT address + 1 FROM hosts;
-- unsupported
SELECT abbrev(net) FROM hosts;
CREATE TABLE rules (net cidr DEFAULT '10/8' CHECK (net << '10.0.0.0/7'));
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'rules'::regclass;
SELECT column_default, data_type, udt_name FROM information_schema.columns WHERE table_name = 'rules';
SELECT oid, typlen, typcategory, typispreferred, typalign, typstorage, typarray, typinput::text, typsend::text FROM pg_type
  WHERE typname IN ('inet', 'cidr', '_inet');
SELECT opcname FROM pg_index JOIN pg_opclass c ON c.oid = indclass[0] WHERE indrelid = 'hosts'::regclass;
