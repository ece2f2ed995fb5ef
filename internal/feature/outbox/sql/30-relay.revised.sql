-- Nodes call the functions in this file to read the outbox in passes. A pass takes a snapshot, and
-- pushes the rows that have become visible since the snapshot of the previous pass.
--
-- The outbox is usually empty when a query is planned, but may be huge when the cached plan is
-- used. The functions that access the outbox table therefore disable sequential scans.

-- outbox_server_v1 returns a timestamp that changes whenever transaction IDs may have been reused:
-- after a restart, a failover or crash recovery. The server's start time is not enough. If a single
-- server process crashes, the server recovers and keeps its start time, but resets its statistics.
CREATE OR REPLACE FUNCTION gopush.outbox_server_v1() RETURNS timestamptz LANGUAGE sql STABLE
RETURN greatest(pg_postmaster_start_time(), pg_stat_get_bgwriter_stat_reset_time());

-- outbox_begin_v1 begins a pass. It returns the current snapshot, and the lowest and highest ID of
-- the rows that were committed since the snapshot "seen". The IDs are 0 if there are no such rows.
-- The function considers all rows if "seen" is NULL, or if the server may have restarted, recovered
-- or failed over since "seen" was taken.
CREATE OR REPLACE FUNCTION gopush.outbox_begin_v1(
    seen pg_snapshot, seen_server timestamptz,
    OUT snapshot pg_snapshot, OUT server timestamptz, OUT first_id bigint, OUT last_id bigint
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    snapshot := pg_current_snapshot();
    server := gopush.outbox_server_v1();
    IF seen_server = server AND pg_snapshot_xmax(seen) <= pg_snapshot_xmax(snapshot) THEN
        -- Find the rows by the IDs of the transactions that have ended since "seen". The scan thus
        -- avoids the dead rows that an old snapshot keeps in the table, and the rows of
        -- transactions that are still in progress.
        WITH committed AS MATERIALIZED (
            SELECT id FROM gopush.outbox
            WHERE xid >= pg_snapshot_xmax(seen) AND xid < pg_snapshot_xmax(snapshot)
            UNION ALL
            SELECT id FROM gopush.outbox
            WHERE xid = ANY (ARRAY(
                SELECT x FROM pg_snapshot_xip(seen) x WHERE pg_visible_in_snapshot(x, snapshot)))
        )
        SELECT coalesce(min(id), 0), coalesce(max(id), 0) INTO first_id, last_id FROM committed;
    ELSE
        SELECT coalesce(min(id), 0), coalesce(max(id), 0) INTO first_id, last_id FROM gopush.outbox;
    END IF;

    -- A commit can be visible before it is on disk and on the synchronous standby: the app may have
    -- turned off synchronous_commit, or cancelled its wait for the standby. Locking a row writes to
    -- the WAL, so the commit of this call waits until all earlier commits are durable. Unlike an
    -- update, the lock leaves no dead row.
    IF first_id <> 0 OR last_id <> 0 THEN
        PERFORM FROM gopush.outbox_limits FOR KEY SHARE;
    END IF;
END
$$;

-- outbox_remove_v1 deletes rows, and moves the rejected ones among them to outbox_rejected. The
-- idempotency keys must match too, because a failover may have given an ID to another row.
CREATE OR REPLACE FUNCTION gopush.outbox_remove_v1(
    ids bigint[], idems uuid[], rejected_idems uuid[], reasons text[]
) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF cardinality(rejected_idems) > 0 THEN
        PERFORM gopush.raise_sequence_v1('gopush.outbox_rejected_id_seq');
    END IF;
    WITH removed AS (
        -- IS TRUE makes the planner use a hash table, instead of a join that may be quadratic.
        DELETE FROM gopush.outbox WHERE id = ANY (ids) AND (idem IN (SELECT unnest(idems))) IS TRUE
        RETURNING *
    )
    INSERT INTO gopush.outbox_rejected (reason, created, key, payload, expire, wake_after, tags)
    SELECT reason, created, key, payload, expire, wake_after, tags
    FROM removed JOIN (
        -- Rows that were inserted by hand may have the same idempotency key.
        SELECT DISTINCT ON (idem) * FROM unnest(rejected_idems, reasons) r (idem, reason)
    ) r USING (idem)
    ORDER BY id;
END
$$;

-- outbox_claim_v1 takes or renews the lease for reading the outbox. If a node with a different
-- store holds the lease, the function changes nothing and returns that node's name as "rival".
-- Otherwise it also saves the limits, deletes old rows from outbox_rejected, and counts the
-- remaining rows of that table, up to 10,000.
CREATE OR REPLACE FUNCTION gopush.outbox_claim_v1(
    my_store text, my_node text, lease interval, keep_rejected interval,
    key_bytes integer, message_bytes integer, reserved text,
    OUT rival text, OUT rejected_rows bigint
) LANGUAGE plpgsql SET jit = off AS $$
BEGIN
    rejected_rows := 0;
    SELECT CASE WHEN store <> my_store AND expires > clock_timestamp() THEN node END
    INTO STRICT rival FROM gopush.outbox_reader FOR UPDATE;
    IF rival IS NOT NULL THEN
        RETURN;
    END IF;
    UPDATE gopush.outbox_reader
    SET store = my_store, node = my_node, expires = clock_timestamp() + lease WHERE one;

    -- Unlike the function push, a plain INSERT does not raise the sequence.
    PERFORM gopush.raise_sequence_v1('gopush.outbox_id_seq');

    INSERT INTO gopush.outbox_limits AS l VALUES (true, key_bytes, message_bytes, reserved)
    ON CONFLICT (one) DO UPDATE
    SET max_key_bytes = key_bytes, max_message_bytes = message_bytes, reserved_key = reserved
    WHERE (l.max_key_bytes, l.max_message_bytes, l.reserved_key)
        <> (key_bytes, message_bytes, reserved);

    DELETE FROM gopush.outbox_rejected WHERE id = ANY (ARRAY(
        SELECT id FROM gopush.outbox_rejected WHERE rejected < now() - keep_rejected LIMIT 1000));
    SELECT count(*) INTO rejected_rows FROM (SELECT FROM gopush.outbox_rejected LIMIT 10000) r;
END
$$;
