-- enter_term_v3 returns the current term, which it begins if necessary. The term is null while the
-- caller has to wait for other nodes. If the function has declared a loss, it returns the reason.
-- o_is_lost means that the caller's commit is missing, and that this or another node has declared
-- the loss. The caller must then forget the commit, or it would declare the loss in the next term.
--
-- p_now is the time as a message ID. The next three parameters describe the caller's latest
-- acknowledged commit: its term, its number, and the highest message ID that the caller may have
-- assigned. p_term is null if there is no such commit.
--
-- The other parameters let the caller confirm a switchover. p_xids are the transactions of its last
-- commits, and p_node is the ID of its announcement. p_saw_end means that the former server was
-- reported to be down right after the caller's latest commit, which is recent.
CREATE OR REPLACE FUNCTION gopush.enter_term_v3(
    p_now bigint, p_term uuid, p_commit bigint, p_highest bigint,
    p_xids bigint[], p_node text, p_saw_end boolean,
    OUT o_term uuid, OUT o_synchronous boolean, OUT o_loss text, OUT o_is_lost boolean
) LANGUAGE plpgsql SET client_min_messages = warning AS $$
DECLARE
    v_errors text := (gopush.wal_state_v1()).errors;
    c_missing constant bigint := 9223372036854775807; -- above the number of every commit
BEGIN
    IF NOT EXISTS (SELECT FROM gopush.current_term) THEN
        IF gopush.awaits_confirmations_v1(p_term, p_commit, p_xids, p_node, p_saw_end) THEN
            o_is_lost := false;
            RETURN;
        END IF;
    END IF;
    IF NOT gopush.are_committed_v1(p_xids) THEN
        p_commit := c_missing;
    END IF;

    -- If nothing has changed, nothing is written, so a read-only server can still be read.
    IF NOT EXISTS (SELECT FROM gopush.current_term)
        OR gopush.has_new_loss_v2(p_term, p_commit, p_highest)
    THEN
        PERFORM FROM gopush.meta FOR UPDATE;
        UPDATE gopush.meta SET created = p_now WHERE created = 0;
        IF NOT EXISTS (SELECT FROM gopush.current_term) THEN
            o_loss := gopush.begin_term_v1(p_term);
        END IF;
        IF o_loss IS NULL AND gopush.has_new_loss_v2(p_term, p_commit, p_highest) THEN
            o_loss := 'the server lacks a commit that was acknowledged';
        END IF;
        IF o_loss IS NOT NULL THEN
            PERFORM gopush.record_loss_v1(p_now, p_highest, o_loss);
        END IF;
    END IF;
    SELECT id, synchronous INTO o_term, o_synchronous FROM gopush.current_term;
    o_is_lost := gopush.lacks_commit_v2(p_term, p_commit);

    IF NOT current_setting('transaction_read_only')::boolean THEN
        PERFORM gopush.raise_ids_v1();
    END IF;
    IF v_errors IS NOT NULL THEN
        RAISE WARNING 'postgres refuses WAL functions, so a failover or restore may be noticed only by running nodes: call declare_loss() after each restore'
        USING ERRCODE = '01GP0', DETAIL = v_errors;
    END IF;
END $$;

-- begin_term_v1 ends the latest term and begins one for this server. If the change of the server
-- may have lost data, it returns the reason. p_term is as for enter_term_v3. The caller has locked
-- the table meta.
CREATE OR REPLACE FUNCTION gopush.begin_term_v1(p_term uuid) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_wal    record := gopush.wal_state_v1();
    v_server gopush.this_server;
    v_last   gopush.terms;
    v_loss   text;
    v_is_other_copy boolean := gopush.adopt_copy_v1();
    -- If the server process has kept running, it has lost nothing, and transactions of the old term
    -- may still commit. The term then ends with this commit number.
    c_all constant bigint := 9223372036854775807;
BEGIN
    SELECT * INTO v_server FROM gopush.this_server;
    SELECT * INTO v_last FROM gopush.terms ORDER BY number DESC LIMIT 1;
    IF NOT FOUND THEN
        NULL; -- The store is new.
    ELSIF nullif(v_last.system, 0) <> v_wal.system OR v_last.oids <> v_server.oids
        OR v_is_other_copy
    THEN
        v_loss := 'the data was restored from a dump or copied to another database';
    ELSIF (nullif(v_last.timeline, '') <> v_wal.timeline) IS NOT TRUE THEN
        NULL; -- The server has restarted, its setting has changed, or it hides its timeline.
    ELSIF v_wal.received IS NULL THEN
        v_loss := 'the server was recovered from a backup, or restarted after its promotion';
    ELSIF NOT v_last.synchronous THEN
        IF NOT gopush.is_confirmed_v1(v_last.id) THEN
            v_loss := 'a standby was promoted, and commits had not been replicated synchronously';
        END IF;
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

    -- Record which commits of the old term have survived.
    INSERT INTO gopush.term_ends
    SELECT id, CASE started WHEN v_server.started THEN c_all
               ELSE coalesce(pg_sequence_last_value('gopush.last_commit'), 0) END
    FROM gopush.terms WHERE ended IS NULL ON CONFLICT DO NOTHING;
    UPDATE gopush.terms SET ended = c_all WHERE ended IS NULL;

    INSERT INTO gopush.terms (number, system, timeline, oids, started, synchronous)
    VALUES (coalesce(v_last.number, 0) + 1, coalesce(v_wal.system, 0), coalesce(v_wal.timeline, ''),
            v_server.oids, v_server.started, v_server.synchronous);
    DELETE FROM gopush.terms WHERE number <= v_last.number - 99;
    DELETE FROM gopush.confirmations;
    DELETE FROM gopush.term_ends WHERE term NOT IN (SELECT id FROM gopush.terms);
    PERFORM gopush.raise_ids_v1();
    RETURN v_loss;
END $$;
