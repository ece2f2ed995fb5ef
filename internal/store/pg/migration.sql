DO $migration$
DECLARE
    old_format integer;
    old_functions oid[];
    old_relations oid[];
    node_roles text;
    created record;
BEGIN
    -- One migration runs at a time.
    PERFORM pg_advisory_xact_lock(hashtextextended('gopush migration {schema}', 0));

    -- IF NOT EXISTS would need the right to create schemas even if the schema exists.
    IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = '{schema}') THEN
        CREATE SCHEMA "{schema}";
    END IF;
    IF NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = '{schema}' AND tablename = 'formats') THEN
        CREATE TABLE gopush.formats (part text PRIMARY KEY, format integer NOT NULL);
    END IF;
    old_format := coalesce((SELECT format FROM gopush.formats WHERE part = '{part}'), 0);
    IF (old_format, {installed revision}) >= ({format}, {revision}) THEN
        RETURN;
    END IF;

    -- A migration that waits for a table makes all other users of the table wait, too, so it gives
    -- up soon. The tables of a new part have no users yet.
    IF old_format > 0 THEN
        PERFORM set_config('lock_timeout', '200ms', true);
    END IF;

    old_functions := ARRAY(SELECT oid FROM pg_proc WHERE pronamespace = '"{schema}"'::regnamespace);
    old_relations := ARRAY(SELECT oid FROM pg_class WHERE relnamespace = '"{schema}"'::regnamespace);

    IF old_format < {format} THEN
        EXECUTE $part$
{sql}
$part$;
        INSERT INTO gopush.formats VALUES ('{part}', {format})
        ON CONFLICT (part) DO UPDATE SET format = excluded.format;
    END IF;
    IF {revision} > 0 THEN
        EXECUTE $part$
{revised sql}
$part$;
        CREATE INDEX IF NOT EXISTS {part}_revision_{revision} ON gopush.formats (part) WHERE false;
    END IF;

    -- Running nodes reach the new objects through the functions that were replaced. So their roles,
    -- which are those that may change the table formats, get their rights in this transaction.
    SELECT string_agg(DISTINCT a.grantee::regrole::text, ', ') INTO node_roles
    FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
    WHERE c.oid = 'gopush.formats'::regclass AND a.privilege_type = 'UPDATE' AND a.grantee <> 0;
    FOR created IN
        SELECT 'ROUTINE ' || oid::regprocedure AS name, 'EXECUTE' AS rights FROM pg_proc
        WHERE pronamespace = '"{schema}"'::regnamespace AND oid <> ALL (old_functions)
        UNION ALL
        SELECT oid::regclass::text,
               CASE relkind WHEN 'S' THEN 'USAGE, SELECT, UPDATE' ELSE 'SELECT, INSERT, UPDATE, DELETE' END
        FROM pg_class
        WHERE relnamespace = '"{schema}"'::regnamespace AND oid <> ALL (old_relations)
            AND relkind IN ('r', 'v', 'm', 'S')
    LOOP
        IF created.rights = 'EXECUTE' THEN
            EXECUTE format('REVOKE ALL ON %s FROM PUBLIC', created.name);
        END IF;
        IF node_roles IS NOT NULL THEN
            EXECUTE format('GRANT %s ON %s TO %s', created.rights, created.name, node_roles);
        END IF;
    END LOOP;
END
$migration$
