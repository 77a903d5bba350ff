-- Prints postgres.txt, when run on PostgreSQL 18 with `psql -At -f postgres.sql`.
WITH ours AS (
    SELECT oid FROM pg_type WHERE ltrim(typname, '_') = ANY ('{bool, int2, int4, int8, float4, float8, numeric, text,
        varchar, bpchar, bytea, uuid, date, time, timestamp, timestamptz, interval, json, jsonb, inet, cidr,
        name, char, oid,
        regclass, regtype, regnamespace, regproc, int2vector, oidvector, record, any, anyelement, anynonarray, anyenum,
        anyarray, anycompatible, anycompatiblearray}')
), functions AS (
    SELECT *, EXISTS (
        SELECT FROM pg_description WHERE objoid = p.oid AND description ~ '^(implementation of|deprecated)'
    ) OR oid IN (
        SELECT amproc FROM pg_amproc
        UNION SELECT unnest(ARRAY[aggtransfn, aggfinalfn, aggcombinefn, aggminvtransfn]) FROM pg_aggregate
    ) AS is_helper
    FROM pg_proc p
    WHERE pronamespace = 'pg_catalog'::regnamespace AND proname !~ '^binary_upgrade' AND NOT EXISTS (
        SELECT FROM unnest(proargtypes::oid[] || prorettype) t WHERE t::regtype::text ~ 'internal|handler|trigger'
    )
), signatures AS (
    SELECT proname AS name, provariadic <> 0 AS is_variadic,
        CASE provariadic WHEN 0 THEN proargtypes[:n - 1] ELSE proargtypes[:n - 2] || provariadic END AS types
    FROM functions, generate_series(pronargs - pronargdefaults, pronargs::int) n WHERE NOT is_helper
    UNION ALL
    SELECT oprname, false, array_remove(ARRAY[oprleft, oprright], 0) FROM pg_operator
), overloaded AS (
    SELECT name, string_agg(DISTINCT '(' || coalesce((
        SELECT string_agg(CASE
            WHEN t.oid IN (TABLE ours) THEN typname::text
            ELSE CASE WHEN typispreferred THEN '!' ELSE '?' END || typcategory::text
        END, ',' ORDER BY n)
        FROM unnest(types) WITH ORDINALITY u(oid, n) JOIN pg_type t USING (oid)
    ), '') || CASE WHEN is_variadic THEN '...)' ELSE ')' END, ' ') AS list
    FROM signatures GROUP BY name HAVING count(*) > 1 OR name !~ '^[a-z]'
), lines AS (
    SELECT name || ' ' || list AS line FROM overloaded
    UNION ALL
    SELECT string_agg(DISTINCT proname, ' ') FROM functions WHERE proname NOT IN (SELECT name FROM overloaded)
)
SELECT rtrim(piece[1]) FROM lines, regexp_matches(line || ' ', '.{1,119} ', 'g') WITH ORDINALITY m(piece, n)
ORDER BY line COLLATE "C", n;
