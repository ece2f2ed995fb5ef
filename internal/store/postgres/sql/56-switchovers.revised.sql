-- In a switchover, the primary shuts down in order, and a standby is promoted that has received all
-- of its commits. The data of an asynchronous standby cannot show that, so every announced node must
-- confirm it. A node does so if it has used the primary until its end, and finds its last commits.
-- The standby then also has the announcements of all nodes that were writing before those commits.
-- A node that is announced later does not serve until those commits are too old to count.

-- The table standby_seen has a row once the database has had a standby. Without that row, a starting
-- node does not wait, and so no switchover can be confirmed.
CREATE TABLE IF NOT EXISTS gopush.standby_seen (one boolean PRIMARY KEY CHECK (one));

-- announce_v2 is like announce_v1, but also fills the table standby_seen.
CREATE OR REPLACE FUNCTION gopush.announce_v2(
    p_id text, p_name bytea, p_address bytea, p_kind text, p_serves boolean, p_listed boolean
) RETURNS TABLE (name bytea, address bytea, kind text, serves boolean) LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT a.name, a.address, a.kind, a.serves
    FROM gopush.announce_v1(p_id, p_name, p_address, p_kind, p_serves, p_listed) a;
    INSERT INTO gopush.standby_seen SELECT true WHERE gopush.may_have_standby_v1()
    ON CONFLICT DO NOTHING;
END $$;

-- The table confirmations has the nodes that have confirmed a promoted server.
CREATE TABLE IF NOT EXISTS gopush.confirmations (
    term    uuid,        -- the term of the former primary
    started timestamptz, -- identifies the promoted server, as in this_server
    node    text,        -- the ID of the node's announcement
    PRIMARY KEY (term, started, node)
);

-- is_confirmed_v1 reports whether all nodes have confirmed that this server has all commits of a
-- term. Announcements do not change between two terms.
CREATE OR REPLACE FUNCTION gopush.is_confirmed_v1(p_term uuid) RETURNS boolean LANGUAGE sql AS $$
    WITH confirmed AS (
        SELECT node FROM gopush.confirmations
        WHERE term = p_term AND started = pg_postmaster_start_time())
    SELECT EXISTS (SELECT FROM confirmed)
       AND NOT EXISTS (SELECT id FROM gopush.announcements EXCEPT SELECT node FROM confirmed)
$$;

-- are_committed_v1 reports whether the transactions have committed on this server, or returns null
-- if the server cannot tell. The number of a commit does not show that, because it precedes the
-- commit in the WAL.
CREATE OR REPLACE FUNCTION gopush.are_committed_v1(p_xids bigint[]) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN 'committed' = ALL (SELECT pg_xact_status(x::text::xid8) FROM unnest(p_xids) x);
EXCEPTION WHEN OTHERS THEN
    RETURN NULL;
END $$;

-- awaits_confirmations_v1 records the caller's confirmation if an asynchronous standby was promoted.
-- It reports whether the caller must wait for other nodes. The parameters are as for enter_term_v3.
CREATE OR REPLACE FUNCTION gopush.awaits_confirmations_v1(
    p_term uuid, p_commit bigint, p_xids bigint[], p_node text, p_saw_end boolean
) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    v_wal  record := gopush.wal_state_v1();
    v_last gopush.terms;
BEGIN
    PERFORM FROM gopush.meta FOR UPDATE;
    SELECT * INTO v_last FROM gopush.terms ORDER BY number DESC LIMIT 1;
    IF (nullif(v_last.timeline, '') <> v_wal.timeline AND v_wal.received IS NOT NULL
        AND NOT v_last.synchronous) IS NOT TRUE
    THEN
        RETURN false;
    END IF;

    IF p_term = v_last.id AND p_saw_end AND gopush.are_committed_v1(p_xids)
        AND p_commit <= pg_sequence_last_value('gopush.last_commit')
        AND EXISTS (SELECT FROM gopush.standby_seen)
    THEN
        INSERT INTO gopush.confirmations VALUES (p_term, pg_postmaster_start_time(), p_node)
        ON CONFLICT DO NOTHING;
    ELSIF p_term IS NOT NULL THEN
        -- The caller has used the former primary and cannot confirm, so waiting is useless.
        DELETE FROM gopush.confirmations;
        RETURN false;
    END IF;

    IF gopush.is_confirmed_v1(v_last.id) OR NOT EXISTS (SELECT FROM gopush.announcements)
        OR clock_timestamp() >= v_last.doubted + interval '10 s'
    THEN
        RETURN false;
    END IF;
    UPDATE gopush.terms SET doubted = clock_timestamp() WHERE id = v_last.id AND doubted IS NULL;
    RETURN true;
END $$;
