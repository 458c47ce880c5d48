{{define "before"}}
BEGIN;
SET statement_timeout = 0;
SET lock_timeout = '30s';
SET search_path = '';
SET likewise.unknown_indexes = '';

-- The backup's statements can switch to the role that logged in, and to every role of which that role is a member.
-- A role that can write the server's files can run programs through the server's configuration.
-- A role that can read these files may find a superuser's credentials.
DO $restore$
DECLARE
    reachable NAME[] := ARRAY(SELECT rolname FROM pg_roles WHERE pg_has_role(session_user, oid, 'MEMBER'));
    unsafe NAME;
BEGIN
    SELECT rolname INTO unsafe FROM pg_roles
     WHERE rolname = ANY (reachable)
       AND (rolsuper OR rolname IN ('pg_execute_server_program', 'pg_write_server_files', 'pg_read_server_files')
            OR has_function_privilege(oid, 'lo_export(oid, text)', 'EXECUTE'))
     ORDER BY rolname <> session_user;
    IF FOUND THEN
        RAISE 'the rights of the role % could let a backup run programs on the server: '
              'log in as an owner of the tables that is no superuser and has no access to programs or files', unsafe;
    END IF;

    -- Before PostgreSQL 16, a role with CREATEROLE can grant itself pg_execute_server_program.
    SELECT rolname INTO unsafe FROM pg_roles WHERE rolname = ANY (reachable) AND rolcreaterole;
    IF FOUND AND current_setting('server_version_num')::INT < 160000 THEN
        RAISE 'before PostgreSQL 16, CREATEROLE could let a backup run programs on the server: '
              'first run ALTER ROLE % NOCREATEROLE', quote_ident(unsafe);
    END IF;
END $restore$;

DO $restore$
DECLARE
    names TEXT[] := string_to_array('{{.Tables}}', ',');
    indexes TEXT[] := string_to_array('{{.Indexes}}', ',');
    ours REGCLASS[] := ARRAY(
        SELECT oid FROM pg_class
         WHERE relnamespace = to_regnamespace('{{.Schema}}') AND relname = ANY (names) AND relkind IN ('r', 'v')
         ORDER BY relname <> 'slots', relname); -- a write locks slots first
    old_owner NAME := (SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid = ours[1]);
    dependents TEXT;
    statement TEXT;
BEGIN
    IF to_regnamespace('{{.Schema}}') IS NULL THEN
        CREATE SCHEMA {{.Schema}};
    END IF;
    IF ours = '{}' THEN
        RETURN;
    END IF;

    -- Running nodes lock the tables in other orders. A lost deadlock releases the locks of the attempt.
    FOR attempt IN 1..30 LOOP
        BEGIN
            EXECUTE 'LOCK TABLE ' || array_to_string(ours, ', ');
            EXIT;
        EXCEPTION WHEN deadlock_detected THEN
            IF attempt = 30 THEN RAISE; END IF;
        END;
    END LOOP;

    -- DROP would refuse a view or a foreign key, but would remove a trigger, a policy or an index without a message.
    SELECT string_agg(DISTINCT CASE WHEN r.rulename = '_RETURN' THEN pg_describe_object(d.refclassid, r.ev_class, 0)
                                    ELSE pg_describe_object(d.classid, d.objid, 0) END, ', ')
      INTO dependents
      FROM pg_depend AS d
      LEFT JOIN pg_rewrite AS r ON d.classid = 'pg_rewrite'::REGCLASS AND r.oid = d.objid
      LEFT JOIN pg_constraint AS k ON d.classid = 'pg_constraint'::REGCLASS AND k.oid = d.objid
      LEFT JOIN pg_class AS c ON d.classid = 'pg_class'::REGCLASS AND c.oid = d.objid
     WHERE d.refclassid = 'pg_class'::REGCLASS AND d.refobjid = ANY (ours) AND d.deptype IN ('n', 'a')
       AND d.classid <> 'pg_attrdef'::REGCLASS
       AND (r.rulename = '_RETURN' AND r.ev_class = ANY (ours)) IS NOT TRUE
       AND (k.contype <> 'f' AND k.conrelid = ANY (ours)) IS NOT TRUE
       AND (c.relkind = 'i' AND (c.relname = ANY (indexes) OR {{.IsNewer}})) IS NOT TRUE; -- a newer release may have added the index
    IF dependents IS NOT NULL THEN
        RAISE 'other objects depend on the tables of Likewise: %; drop these objects, and create them again after the restore', dependents;
    END IF;

    -- The check above accepts the index of a constraint, and every index after a newer release's migration.
    PERFORM set_config('likewise.unknown_indexes', coalesce(string_agg(oid::REGCLASS::TEXT, ', '), ''), true)
       FROM pg_class JOIN pg_index ON indexrelid = oid
      WHERE indrelid = ANY (ours) AND NOT indisprimary AND relname <> ALL (indexes);

    -- The current grants replace the grants of the backup, whose roles this server may lack.
    -- acldefault lists a table without grants too, so that the end of the script revokes its default privileges.
    PERFORM set_config('likewise.grants', jsonb_agg(jsonb_build_array(c.oid::REGCLASS::TEXT,
               format('GRANT %s ON %s TO %s', a.privilege_type, c.oid::REGCLASS, CASE a.grantee WHEN 0 THEN 'public' ELSE a.grantee::REGROLE::TEXT END)
               || CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END))::TEXT, true)
       FROM pg_class AS c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a WHERE c.oid = ANY (ours);

    FOREACH statement IN ARRAY ARRAY(
        SELECT format('DROP %s %s', CASE relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END, oid::REGCLASS)
          FROM pg_class WHERE oid = ANY (ours) ORDER BY relkind DESC)
    LOOP
        EXECUTE statement;
    END LOOP;
    PERFORM set_config('role', old_owner, true);
END $restore$;
SHOW likewise.unknown_indexes;
{{end}}

{{define "after"}}
DO $restore$
DECLARE
    statement TEXT;
    missing TEXT := (SELECT string_agg(name, ', ') FROM unnest(string_to_array('{{.Tables}}', ',')) AS name WHERE to_regclass('{{.Schema}}.' || name) IS NULL);
BEGIN
    IF ((SELECT max(version) FROM {{.Schema}}.likewise_versions) <= {{.Version}}) IS NOT TRUE THEN
        RAISE 'the backup does not have schema version {{.Version}} or older: restore it with the release that made it, or a later release';
    END IF;
    IF EXISTS (SELECT FROM {{.Schema}}.likewise_versions WHERE version = {{.Version}} AND schema_hash <> '{{.Hash}}') THEN
        RAISE 'a build with other table definitions made the backup: restore it with that build';
    END IF;
    IF missing IS NOT NULL AND (SELECT max(version) FROM {{.Schema}}.likewise_versions) = {{.Version}} THEN -- an older version has fewer tables
        RAISE 'the backup lacks %: use a backup of the whole schema', missing;
    END IF;
    FOR statement IN
        WITH grants AS (
            SELECT to_regclass(value ->> 0) AS relation, value ->> 1 AS command
              FROM jsonb_array_elements(nullif(current_setting('likewise.grants', true), '')::JSONB))
        -- The new tables have the owner's default privileges, which an operator may have revoked from the old tables.
        SELECT format('REVOKE ALL ON %s FROM %s', c.oid::REGCLASS, CASE a.grantee WHEN 0 THEN 'public' ELSE a.grantee::REGROLE::TEXT END)
          FROM pg_class AS c, aclexplode(c.relacl) AS a WHERE c.oid IN (SELECT relation FROM grants) AND a.grantee <> c.relowner
        UNION ALL
        SELECT command FROM grants WHERE relation IS NOT NULL
        UNION ALL
        SELECT format('ANALYZE %s', oid::REGCLASS) FROM pg_class
         WHERE relnamespace = to_regnamespace('{{.Schema}}') AND relname = ANY (string_to_array('{{.Tables}}', ',')) AND relkind = 'r'
         ORDER BY 1 DESC -- REVOKE before GRANT
    LOOP
        EXECUTE statement;
    END LOOP;
END $restore$;

-- An operator may have enabled a deleted video after the backup. The new generation stops a running clean-up.
UPDATE {{.Schema}}.videos SET updated_at = clock_timestamp(), generation = generation + 1 WHERE state = 3;
COMMIT;
{{end}}
