-- trim_pending_v1 drops the oldest pending entries whose messages no longer exist, while the group
-- has more than p_limit entries. It returns the number of entries that are left. The caller has
-- locked the group.
CREATE FUNCTION gopush.trim_pending_v1(p_group bigint, p_key_id bigint, p_limit bigint, p_now bigint)
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_count   bigint := (SELECT count(*) FROM gopush.pending WHERE group_id = p_group);
    v_dropped bigint := 0;
BEGIN
    IF v_count > p_limit THEN
        -- An entry that is locked is being acknowledged.
        DELETE FROM gopush.pending WHERE group_id = p_group AND mid = ANY (ARRAY(
            SELECT p.mid FROM gopush.pending p
            WHERE p.group_id = p_group AND p_now >= coalesce((
                SELECT m.expires FROM gopush.messages m WHERE m.key_id = p_key_id AND m.mid = p.mid
            ), p_now)
            ORDER BY p.mid LIMIT v_count - p_limit FOR UPDATE SKIP LOCKED
        ));
        GET DIAGNOSTICS v_dropped = ROW_COUNT;
    END IF;
    RETURN v_count - v_dropped;
END $$;

-- record_delivery_v1 advances the last delivered ID of the group g to the last ID in p_mids. Unless
-- p_no_ack is set, it also records those messages as pending (delivered but not acknowledged) for
-- the consumer. r is the record of the group's key. The caller has locked the group.
CREATE FUNCTION gopush.record_delivery_v1(
    g gopush.groups, r gopush.records, p_consumer bytea, p_mids bigint[], p_no_ack boolean,
    p_max_stored bigint, p_now bigint
) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_count    bigint := cardinality(p_mids);
    v_consumer bigint := gopush.touch_consumer_v1(g.id, p_consumer, p_now);
    v_limit    bigint := greatest(p_max_stored, r.length);
BEGIN
    IF NOT p_no_ack THEN
        INSERT INTO gopush.pending (group_id, mid, consumer_id, delivered, deliveries)
        SELECT g.id, unnest(p_mids), v_consumer, p_now, 1
        ON CONFLICT (group_id, mid) DO UPDATE
        SET consumer_id = v_consumer, delivered = p_now, deliveries = 1;
        g.max_pending := g.max_pending + v_count;
    END IF;
    IF p_max_stored > 0 AND g.max_pending > v_limit THEN
        g.max_pending := gopush.trim_pending_v1(g.id, r.id, v_limit, p_now);
    END IF;
    UPDATE gopush.groups
    SET last = p_mids[v_count], max_pending = g.max_pending, read = CASE
        WHEN p_mids[v_count] >= r.last THEN r.added
        WHEN g.read >= 0 THEN g.read + v_count
        WHEN g.last < r.first THEN r.added - r.length + v_count
        ELSE -1
    END
    WHERE id = g.id;
END $$;

-- ack_v1 removes the pending entries of the given messages, and returns their number.
CREATE FUNCTION gopush.ack_v1(p_key bytea, p_name bytea, p_mids bigint[], OUT removed bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_group bigint;
BEGIN
    -- This lock excludes only the removal of the group.
    SELECT id INTO v_group FROM gopush.groups WHERE key = p_key AND name_hash = sha256(p_name)
    FOR KEY SHARE;
    -- The index scan visits the entries in ascending order.
    DELETE FROM gopush.pending WHERE group_id = v_group AND mid = ANY (p_mids);
    GET DIAGNOSTICS removed = ROW_COUNT;
END $$;
