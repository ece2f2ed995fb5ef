-- A term is a period in which the same server process holds the data, and synchronous replication
-- stays either on or off. Every transaction of a node first checks that the term which the node
-- knows is still current. So a node notices a restart, a failover or a restore before it uses any
-- answer from the new server. It then calls enter_term_v1, which decides whether data was lost.
--
-- A WAL position is a pg_lsn as a number. The table keeps the last 100 terms.
CREATE TABLE gopush.terms (
    id          uuid        PRIMARY KEY DEFAULT gen_random_uuid(),
    number      bigint      NOT NULL UNIQUE,
    began       timestamptz NOT NULL DEFAULT clock_timestamp(),
    system      bigint      NOT NULL, -- the server's system identifier, which its standbys share
    timeline    text        NOT NULL,
    oids        oid[]       NOT NULL, -- this and the next two columns are as in this_server
    started     timestamptz NOT NULL,
    synchronous boolean     NOT NULL,
    ended       bigint,               -- the WAL position up to which the term's commits survived
    doubted     timestamptz,          -- when a node first waited for others to confirm a failover
    loss        text                  -- why a loss was declared in this term
);

-- The view this_server has the properties of the server that define a term. If any of them changes,
-- a new term must begin. A restore from a dump or a copy of the database changes one of the OIDs.
CREATE VIEW gopush.this_server AS
SELECT ARRAY[oid, 'gopush.terms'::regclass::oid] AS oids,
       pg_postmaster_start_time() AS started,
       current_setting('synchronous_standby_names') <> '' AS synchronous
FROM pg_database WHERE datname = current_database();

-- The view current_term has the term that matches the running server. It is empty after the server
-- has changed, until a node calls enter_term_v1 and begins a new term.
CREATE VIEW gopush.current_term AS
SELECT t.* FROM gopush.terms t JOIN gopush.this_server USING (oids, started, synchronous)
WHERE t.ended IS NULL;

-- A transaction that has written nothing does not wait for standbys. To make it wait, the node sets
-- this sequence. Unlike an UPDATE, that write takes no row lock and leaves no dead row.
CREATE SEQUENCE gopush.barrier;

-- check_term_v1 fails unless the given term still lasts.
CREATE FUNCTION gopush.check_term_v1(p_term uuid) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM gopush.current_term WHERE id = p_term) THEN
        RAISE EXCEPTION 'the server has changed since this gopush node last checked it'
        USING ERRCODE = 'GP001';
    END IF;
END $$;

-- enter_term_v1 returns the current term, which it begins if necessary. The term is null while the
-- caller has to wait for other nodes. If the function has declared a loss, it returns the reason.
-- o_is_lost means that the caller's commit is missing, and that this or another node has declared
-- the loss. The caller must then forget the commit, or it would declare the loss in the next term.
--
-- p_now is the time as a message ID. The other parameters describe the caller's latest acknowledged
-- commit: its term, a WAL position just before the commit, and the highest message ID that the
-- caller may have assigned. p_term is null if there is no such commit.
CREATE FUNCTION gopush.enter_term_v1(
    p_now bigint, p_term uuid, p_position bigint, p_highest bigint,
    OUT o_term uuid, OUT o_synchronous boolean, OUT o_loss text, OUT o_is_lost boolean
) LANGUAGE plpgsql AS $$
BEGIN
    -- If nothing has changed, nothing is written, so a read-only server can still be read.
    IF NOT EXISTS (SELECT FROM gopush.current_term)
        OR gopush.has_new_loss_v1(p_term, p_position, p_highest)
    THEN
        PERFORM FROM gopush.meta FOR UPDATE;
        UPDATE gopush.meta SET created = p_now WHERE created = 0;
        IF NOT EXISTS (SELECT FROM gopush.current_term) THEN
            o_loss := gopush.begin_term_v1(p_term);
        END IF;
        IF o_loss IS NULL AND gopush.has_new_loss_v1(p_term, p_position, p_highest) THEN
            o_loss := 'the server lacks a commit that was acknowledged';
        END IF;
        IF o_loss IS NOT NULL THEN
            PERFORM gopush.record_loss_v1(p_now, p_highest, o_loss);
        END IF;
    END IF;
    SELECT id, synchronous INTO o_term, o_synchronous FROM gopush.current_term;
    o_is_lost := gopush.lacks_commit_v1(p_term, p_position);
END $$;

-- begin_term_v1 ends the latest term and begins one for this server. If the change of the server
-- may have lost data, it returns the reason. p_term is as for enter_term_v1. The caller has locked
-- the table meta.
CREATE FUNCTION gopush.begin_term_v1(p_term uuid) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_system   bigint := (pg_control_system()).system_identifier;
    -- The timeline in the control file changes only at the first checkpoint after a promotion.
    v_timeline text := left(pg_walfile_name(pg_current_wal_insert_lsn()), 8);
    v_server   gopush.this_server;
    v_last     gopush.terms;
    v_loss     text;
BEGIN
    SELECT * INTO v_server FROM gopush.this_server;
    SELECT * INTO v_last FROM gopush.terms ORDER BY number DESC LIMIT 1;
    IF NOT FOUND THEN
        NULL; -- The store is new.
    ELSIF v_last.system <> v_system OR v_last.oids <> v_server.oids THEN
        v_loss := 'the data was restored from a dump or copied to another database';
    ELSIF v_last.timeline = v_timeline THEN
        NULL; -- The server has restarted, or its setting has changed.
    ELSIF pg_last_wal_receive_lsn() IS NULL THEN
        v_loss := 'the server was recovered from a backup, or restarted after its promotion';
    ELSIF NOT v_last.synchronous THEN
        v_loss := 'a standby was promoted, and commits had not been replicated synchronously';
    ELSIF p_term IS DISTINCT FROM v_last.id THEN
        -- The data cannot show whether this standby was the synchronous one until the end. Only a
        -- node that used the old primary can tell, so give such nodes time to arrive.
        IF EXISTS (SELECT FROM gopush.announcements)
            AND (p_term IS NULL OR p_term IN (SELECT id FROM gopush.terms))
            AND clock_timestamp() < coalesce(v_last.doubted + interval '10 s', 'infinity')
        THEN
            UPDATE gopush.terms SET doubted = clock_timestamp()
            WHERE id = v_last.id AND doubted IS NULL;
            RETURN NULL;
        END IF;
        v_loss := 'a standby was promoted, and no node can confirm that it has all commits';
    END IF;

    -- Record up to which WAL position the commits of the old term have survived. If the server
    -- process has kept running, it has lost nothing, and transactions of the old term may still
    -- commit, so the position is the largest bigint. Otherwise it is the end of the replayed WAL.
    -- After a clean shutdown nothing was replayed, so the current position is used.
    UPDATE gopush.terms SET ended = CASE
        WHEN started = v_server.started THEN 9223372036854775807
        ELSE coalesce(pg_last_wal_replay_lsn(), pg_current_wal_insert_lsn()) - '0/0'
    END WHERE ended IS NULL;
    INSERT INTO gopush.terms (number, system, timeline, oids, started, synchronous)
    VALUES (coalesce(v_last.number, 0) + 1, v_system, v_timeline,
            v_server.oids, v_server.started, v_server.synchronous);
    DELETE FROM gopush.terms WHERE number <= v_last.number - 99;
    RETURN v_loss;
END $$;
