-- get_items_v1 returns the items that have the given names. n is the position of a name, from 1.
CREATE FUNCTION gopush.get_items_v1(p_set bytea, p_names bytea[], p_now bigint)
RETURNS TABLE (n bigint, version bigint, value bytea, expires bigint)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT u.n, i.version, i.value, i.expires
    FROM unnest(p_names) WITH ORDINALITY u (name, n), LATERAL (
        SELECT * FROM gopush.items i
        WHERE i.set_name = p_set AND i.head = gopush.name_head_v1(u.name)
            AND i.tail_hash = gopush.name_tail_hash_v1(u.name)
        LIMIT 1 -- keeps the planner from reading the whole set
    ) i
    WHERE i.expires > p_now;
END $$;

-- list_items_v1 returns the items with p_from <= name < p_to, ordered by name. A null p_to or
-- p_limit means no bound. Only names with the same head need sorting.
CREATE FUNCTION gopush.list_items_v1(
    p_set bytea, p_from bytea, p_to bytea, p_limit bigint, p_now bigint
) RETURNS TABLE (name bytea, version bigint, value bytea, expires bigint)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_last_head bytea := coalesce(gopush.name_head_v1(p_to), decode(repeat('ff', 1024), 'hex'));
BEGIN
    RETURN QUERY
    SELECT i.head || i.tail, i.version, i.value, i.expires
    FROM gopush.items i
    WHERE i.set_name = p_set AND i.head BETWEEN gopush.name_head_v1(p_from) AND v_last_head
        AND i.head || i.tail >= p_from AND (p_to IS NULL OR i.head || i.tail < p_to)
        AND i.expires > p_now
    ORDER BY i.head, i.tail LIMIT p_limit;
END $$;

CREATE FUNCTION gopush.count_items_v1(p_set bytea, p_now bigint) RETURNS bigint
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN (SELECT count(*) FROM gopush.items WHERE set_name = p_set AND expires > p_now);
END $$;

-- find_front_v1 returns the front of a set: the column "head" of its first row in name order, or
-- null if the set has no rows. It also returns the snapshot of the statement, and a text that
-- identifies the running server and the table.
--
-- p_front, p_snapshot and p_server are the result of an earlier call, or null. That result lets the
-- function skip the dead rows at the start of a queue, which stay in the index until no transaction
-- can see them. Only a row that was created after the earlier snapshot can precede the earlier
-- front.
CREATE FUNCTION gopush.find_front_v1(
    p_set bytea, p_front bytea, p_snapshot pg_snapshot, p_server text,
    OUT front bytea, OUT snapshot pg_snapshot, OUT server text
)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    snapshot := pg_current_snapshot();
    -- Transaction IDs may be used again after a crash. If only one of its processes crashes, a
    -- server recovers without a new start time, but resets its statistics.
    server := concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()),
        extract(epoch FROM pg_stat_get_bgwriter_stat_reset_time()),
        pg_relation_filenode('gopush.items'));
    IF p_server IS DISTINCT FROM server THEN
        p_front := '';
        p_snapshot := NULL;
    END IF;
    SELECT head INTO front FROM gopush.items WHERE set_name = p_set AND head >= p_front
    ORDER BY head LIMIT 1;
    IF p_snapshot IS NOT NULL THEN
        -- The ranges and the inner ORDER BY make the planner use the index items_creator.
        front := least(front, (
            SELECT i.head
            FROM (
                SELECT pg_snapshot_xmax(p_snapshot), pg_snapshot_xmax(snapshot)
                UNION ALL
                SELECT running, running FROM pg_snapshot_xip(p_snapshot) running
            ) unseen (low, high), LATERAL (
                SELECT head FROM gopush.items
                WHERE set_name = p_set AND length(set_name) > 0
                    AND creator BETWEEN unseen.low AND unseen.high
                ORDER BY creator OFFSET 0
            ) i
            ORDER BY i.head LIMIT 1
        ));
    END IF;
END $$;
