-- A warning for each foreign role with access to the tables $1, and for each privilege among $2 that the node lacks. $3 is the follower's user.
-- Index: none.
-- Most rows read: 0.
-- Regions accessed: none.
WITH RECURSIVE tables AS (
    SELECT oid, '{{.Schema}}' || relname AS name, relowner, relacl FROM pg_catalog.pg_class
     WHERE relnamespace = to_regnamespace('"{{.SchemaName}}"') AND (relname = ANY ($1::TEXT[]) OR oid = to_regclass('{{.Schema}}likewise_versions'))),
all_grants AS (
    SELECT t.name, t.relowner, a.grantor, a.grantee, a.privilege_type FROM tables AS t, aclexplode(t.relacl) AS a
     UNION
    SELECT t.name, t.relowner, a.grantor, a.grantee, a.privilege_type FROM tables AS t, pg_catalog.pg_attribute AS c, aclexplode(c.attacl) AS a
     WHERE c.attrelid = t.oid AND NOT c.attisdropped),
-- Every role may read the version. A role that can change the version can keep nodes from starting.
grants AS (
    SELECT DISTINCT name, relowner, grantor, grantee FROM all_grants
     WHERE name <> '{{.Schema}}likewise_versions' OR privilege_type <> 'SELECT'),
-- The node's users, and the groups from which these users may get their rights. A user with the owner's rights needs no group.
node_roles AS (
    SELECT g.oid FROM pg_catalog.pg_roles AS u, pg_catalog.pg_roles AS g
     WHERE u.rolname IN (session_user, current_user, $3::TEXT) AND pg_has_role(u.oid, g.oid, 'USAGE')
       AND (g.oid = u.oid OR EXISTS (SELECT 1 FROM tables WHERE NOT pg_has_role(u.oid, relowner, 'USAGE')))),
-- The pattern also matches Likewise's roles after the database was renamed, and behind a pooler's alias.
trusted AS (
    SELECT oid FROM pg_catalog.pg_roles
     WHERE rolsuper OR rolname ~ '^likewise_(.+_)?(write|read)$'
        OR oid IN (SELECT relowner FROM tables UNION SELECT oid FROM node_roles)),
-- The roles whose access is intended. A member with CREATEROLE is an administrator, as on a managed server without superusers.
intended AS (
    SELECT oid FROM pg_catalog.pg_roles
     WHERE rolsuper OR rolname IN ('pg_read_all_data', 'pg_write_all_data') OR oid IN (SELECT relowner FROM tables)
        OR oid IN (SELECT grantee FROM grants INTERSECT SELECT oid FROM trusted)
     UNION
    SELECT r.oid FROM intended AS i
     INNER JOIN pg_catalog.pg_auth_members AS m ON m.roleid = i.oid
     INNER JOIN pg_catalog.pg_roles AS r ON r.oid = m.member
     WHERE r.rolcreaterole OR r.oid IN (SELECT oid FROM trusted)),
foreign_grants AS (
    SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::REGROLE::TEXT END AS holder, nullif(grantor, relowner)::REGROLE AS delegate,
           string_agg(name, ', ' ORDER BY name) AS names
      FROM grants WHERE grantee NOT IN (SELECT oid FROM trusted) GROUP BY 1, 2),
revokes AS (
    -- The owner can undo another role's grant only by revoking that role's grant option.
    SELECT holder, CASE WHEN delegate IS NULL THEN format('REVOKE ALL ON %s FROM %s CASCADE;', names, holder)
                        ELSE format('REVOKE GRANT OPTION FOR ALL ON %s FROM %s CASCADE;', names, delegate) END
                   || CASE WHEN holder = 'PUBLIC' AND names LIKE '%{{.Schema}}likewise_versions%'
                           THEN ' GRANT SELECT ON {{.Schema}}likewise_versions TO PUBLIC;' ELSE '' END AS statement
      FROM foreign_grants
     UNION ALL
    -- Since PostgreSQL 16, a REVOKE removes the membership of one grantor only.
    SELECT member::REGROLE::TEXT, format('REVOKE %s FROM %s%s CASCADE;', roleid::REGROLE, member::REGROLE,
           CASE WHEN current_setting('server_version_num')::INT8 >= 160000 THEN ' GRANTED BY ' || grantor::REGROLE END)
      FROM pg_catalog.pg_auth_members
     WHERE roleid IN (SELECT oid FROM intended) AND member NOT IN (SELECT oid FROM intended))
SELECT format('the database role %s has rights on the tables of Likewise; unless that is intended, run: %s', holder, statement) FROM revokes
 UNION ALL
SELECT 'the node lacks a right; run: ' || statement FROM ({{.Include "start/missing_rights.sql"}}) AS missing (statement)
 ORDER BY 1;
