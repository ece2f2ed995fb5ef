-- The deleted rows of a queue stay in the indexes until no transaction can see them, which takes
-- hours during a dump. The functions in this file let a poll skip those rows; see itemfront.go.

-- may_be_queue_v1 is false for the sets that exist for each key or user. They have most items, and
-- nobody polls them, so the index items_queued leaves them out. That index depends on this
-- function, so a different list needs a new function and a new index.
CREATE OR REPLACE FUNCTION gopush.may_be_queue_v1(p_set bytea) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_set NOT LIKE ALL (
        '{inbox:%,keys:index:%,receipts:%,versions:key:%,wake:records:%,wake:results:%}'::bytea[])
$$;

-- server_run_v1 identifies the running server and the table of items. Snapshots are comparable only
-- while the result is the same, because transaction IDs may be used again after a crash. If only one
-- of its processes crashes, a server recovers without a new start time, but resets its statistics.
CREATE OR REPLACE FUNCTION gopush.server_run_v1() RETURNS text LANGUAGE sql STABLE AS $$
    SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()),
        extract(epoch FROM pg_stat_get_bgwriter_stat_reset_time()),
        pg_relation_filenode('gopush.items'))
$$;

-- find_front_v2 returns the front of a range of names: the column "head" of its first row, or null
-- if it has no rows. An empty p_to means no bound. Unless p_snapshot is null, p_front was the front
-- in that snapshot. Only a row that was created later can then precede p_front.
CREATE OR REPLACE FUNCTION gopush.find_front_v2(
    p_set bytea, p_from bytea, p_to bytea, p_front bytea, p_snapshot pg_snapshot, OUT front bytea
)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_low bytea := gopush.name_head_v1(p_from);
    v_high bytea := coalesce(gopush.name_head_v1(nullif(p_to, '')), decode(repeat('ff', 1024), 'hex'));
BEGIN
    IF p_snapshot IS NULL OR NOT gopush.may_be_queue_v1(p_set) THEN
        p_front := v_low;
    ELSE
        -- The ranges and the inner ORDER BY make the planner use the index items_queued. The
        -- condition on the length admits items_creator, until that index has been replaced.
        SELECT i.head INTO front
        FROM (
            SELECT pg_snapshot_xmax(p_snapshot), pg_snapshot_xmax(pg_current_snapshot())
            UNION ALL
            SELECT running, running FROM pg_snapshot_xip(p_snapshot) running
        ) unseen (low, high), LATERAL (
            SELECT head FROM gopush.items
            WHERE set_name = p_set AND gopush.may_be_queue_v1(set_name) AND length(set_name) > 0
                AND creator BETWEEN unseen.low AND unseen.high
            ORDER BY creator OFFSET 0
        ) i
        WHERE i.head BETWEEN v_low AND v_high
        ORDER BY i.head LIMIT 1;
    END IF;
    IF p_front IS NOT NULL THEN
        front := least(front, (
            SELECT head FROM gopush.items WHERE set_name = p_set AND head BETWEEN p_front AND v_high
            ORDER BY head LIMIT 1));
    END IF;
END $$;

-- poll_items_v1 is like read_items_v1, but begins each span at a front. The arrays from p_lows on
-- describe the known fronts, whose ranges may begin before their spans. Each result consists of the
-- index of a span in four bytes, a letter, and data:
--
--   i  an item, as packedItemSQL encodes it
--   f  the span's front, which has changed
--   e  no data; the span's range has become empty
--   r  the result of server_run_v1, which has changed for some span
--   s  the snapshot, if anything has changed or p_wants_snapshot is true
CREATE OR REPLACE FUNCTION gopush.poll_items_v1(
    p_sets bytea[], p_starts bytea[], p_ends bytea[], p_limits bigint[], p_now bigint,
    p_lows bytea[], p_fronts bytea[], p_snapshots text[], p_servers text[], p_wants_snapshot boolean
) RETURNS SETOF bytea
LANGUAGE plpgsql STABLE SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_server text := gopush.server_run_v1();
    v_front bytea;
BEGIN
    FOR n IN 1 .. cardinality(p_sets) LOOP
        v_front := gopush.find_front_v2(p_sets[n], p_lows[n], p_ends[n], p_fronts[n],
            CASE WHEN p_servers[n] = v_server THEN p_snapshots[n]::pg_snapshot END);
        IF v_front IS DISTINCT FROM p_fronts[n] THEN
            RETURN NEXT int4send(n - 1) || coalesce('f'::bytea || v_front, 'e');
            p_wants_snapshot := true;
        END IF;
        CONTINUE WHEN v_front IS NULL;
        RETURN QUERY
        SELECT int4send(n - 1) || 'i'::bytea || int8send(i.version) || int8send(i.expires)
            || int4send(length(i.name)) || i.name || i.value
        FROM gopush.list_items_v1(
            p_sets[n], greatest(v_front, p_starts[n]), nullif(p_ends[n], ''), p_limits[n], p_now) i;
    END LOOP;
    IF v_server <> ANY (p_servers) THEN
        RETURN NEXT int4send(0) || convert_to('r' || v_server, 'UTF8');
        p_wants_snapshot := true;
    END IF;
    IF p_wants_snapshot THEN
        RETURN NEXT int4send(0) || convert_to('s' || pg_current_snapshot()::text, 'UTF8');
    END IF;
END $$;
