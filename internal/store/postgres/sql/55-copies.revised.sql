-- Servers that were cloned from one image have the same system identifier, and a restore can give
-- the tables their former OIDs. The view this_copy tells such copies of the data apart. It holds
-- the start time of the server process that has filled it. A dump has only the query of a
-- materialized view, so each restore fills the view anew. A standby has the value of its primary.
CREATE MATERIALIZED VIEW IF NOT EXISTS gopush.this_copy AS
SELECT pg_postmaster_start_time() AS started;

-- The table known_copy has one row: the value that this_copy had when the latest term began.
CREATE TABLE IF NOT EXISTS gopush.known_copy (started timestamptz PRIMARY KEY);

-- is_other_copy_v1 reports whether the data was restored since the latest term began. A value from
-- the server process of that term does not count, because operators may refresh all views, and a
-- restore within that process always changes the OIDs.
CREATE OR REPLACE FUNCTION gopush.is_other_copy_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM gopush.this_copy c, gopush.known_copy k
        WHERE c.started <> k.started
            AND c.started <> (SELECT started FROM gopush.terms ORDER BY number DESC LIMIT 1));
END $$;

-- fill_copy_v1 fills the view this_copy, which only its owner may do. The view is empty after a
-- restore of the definitions alone.
CREATE OR REPLACE FUNCTION gopush.fill_copy_v1() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    REFRESH MATERIALIZED VIEW gopush.this_copy;
END $$;

-- adopt_copy_v1 returns the result of is_other_copy_v1, and then records this copy as known.
CREATE OR REPLACE FUNCTION gopush.adopt_copy_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_is_other boolean;
BEGIN
    IF NOT (SELECT relispopulated FROM pg_class WHERE oid = 'gopush.this_copy'::regclass) THEN
        PERFORM gopush.fill_copy_v1();
    END IF;
    v_is_other := gopush.is_other_copy_v1();
    DELETE FROM gopush.known_copy;
    INSERT INTO gopush.known_copy SELECT started FROM gopush.this_copy;
    RETURN v_is_other;
EXCEPTION WHEN insufficient_privilege THEN
    -- Scripts that change owners often overlook materialized views. That must not stop the store
    -- at the next failover, because the OIDs still show almost every restore.
    RAISE WARNING 'postgres refuses access to the materialized view this_copy, so a restore on a cloned server may go unnoticed: give the view and the function fill_copy_v1 to the owner of the schema, and apply the output of "gopush postgres sql --node-role ROLE"'
    USING ERRCODE = '01GP0', DETAIL = SQLERRM;
    RETURN false;
END $$;

-- A later migration must keep the recorded value, because the data may just have been restored.
-- That is not so if a term is current. The value may then be outdated, because the functions of an
-- earlier version have begun the term.
SELECT gopush.adopt_copy_v1()
WHERE NOT EXISTS (SELECT FROM gopush.known_copy) OR EXISTS (SELECT FROM gopush.current_term);
