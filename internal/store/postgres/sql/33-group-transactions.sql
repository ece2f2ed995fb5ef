-- These functions implement the optimistic transactions of the Go type groupTx. Such a transaction
-- holds no locks while it reads. Its commit checks that the rows that it changes have not changed
-- since it read them. For that check, the revision of a pending entry is its xmin, the ID of the
-- database transaction that wrote it.

-- read_pending_v1 returns at most p_limit pending entries from the message ID p_from on. Each entry
-- is five numbers: message ID, consumer ID, time of delivery, number of deliveries, and revision.
CREATE FUNCTION gopush.read_pending_v1(p_group bigint, p_from bigint, p_limit bigint)
RETURNS bigint[]
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN ARRAY(
        SELECT ARRAY[mid, consumer_id, delivered, deliveries, xmin::text::bigint]
        FROM gopush.pending WHERE group_id = p_group AND mid >= p_from ORDER BY mid LIMIT p_limit
    );
END $$;

-- begin_group_v1 returns a group, its consumers, and its first pending entries, as of one moment.
-- It returns no row if the key does not exist, and the ID 0 if the group does not.
CREATE FUNCTION gopush.begin_group_v1(p_key bytea, p_name bytea, p_pending_limit bigint)
RETURNS TABLE (
    key_first bigint, key_last bigint, key_length bigint, key_added bigint, key_since bigint,
    key_used bigint, id bigint, last bigint, read bigint,
    consumer_ids bigint[], consumer_names bytea[], consumer_times bigint[], pending bigint[]
)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT r.first, r.last, r.length, r.added, r.since, r.used,
           coalesce(g.id, 0), coalesce(g.last, 0), coalesce(g.read, 0), c.ids, c.names, c.times,
           gopush.read_pending_v1(g.id, 0, p_pending_limit)
    FROM gopush.records r
    LEFT JOIN gopush.groups g ON g.key = p_key AND g.name_hash = sha256(p_name)
    CROSS JOIN LATERAL (
        SELECT array_agg(c.id) AS ids, array_agg(c.name) AS names, array_agg(c.seen) AS times
        FROM gopush.consumers c WHERE c.group_id = g.id
    ) c
    WHERE r.key = p_key AND r.present;
END $$;

-- commit_group_v1 applies the changes of a transaction, or none of them if the outcome is conflict.
--
-- It raises the group's last delivered ID to p_last, unless p_last is null. If p_consumer is not
-- null, it sets that consumer's time of last activity to p_seen, or removes the consumer if p_seen
-- is null. p_consumer_id is the consumer's ID when the transaction began, or 0 if the consumer did
-- not exist. The arrays describe the changed pending entries: the revision that the transaction has
-- read (0 for a new entry), and the new state. An entry with -1 deliveries is removed, and the
-- other entries are assigned to p_consumer.
CREATE FUNCTION gopush.commit_group_v1(
    p_key bytea, p_name bytea, p_group bigint, p_used boolean, p_last bigint,
    p_consumer bytea, p_consumer_id bigint, p_seen bigint, p_max_consumers bigint,
    p_mids bigint[], p_revisions bigint[], p_delivered bigint[], p_deliveries bigint[], p_now bigint
) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_consumer bigint;
    v_dropped  bigint[] := ARRAY(
        SELECT mid FROM unnest(p_mids, p_deliveries) u (mid, deliveries) WHERE deliveries = -1);
    v_added    bigint := (SELECT count(*) FROM unnest(p_revisions) revision WHERE revision = 0);
BEGIN
    IF p_used THEN
        PERFORM gopush.use_groups_v1(ARRAY[p_key], ARRAY[p_name], p_now);
    END IF;
    PERFORM FROM gopush.groups WHERE id = p_group FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN 'conflict';
    END IF;

    PERFORM FROM gopush.pending WHERE group_id = p_group AND mid = ANY (p_mids)
    ORDER BY mid FOR UPDATE;
    PERFORM FROM unnest(p_mids, p_revisions) u (mid, revision)
    WHERE u.revision <> coalesce((
        SELECT p.xmin::text::bigint FROM gopush.pending p WHERE p.group_id = p_group AND p.mid = u.mid
    ), 0);
    IF FOUND THEN
        RETURN 'conflict';
    END IF;

    IF p_consumer IS NOT NULL THEN
        SELECT id INTO v_consumer FROM gopush.consumers
        WHERE group_id = p_group AND name_hash = sha256(p_consumer);
        IF coalesce(v_consumer, 0) <> p_consumer_id THEN
            RETURN 'conflict';
        ELSIF p_seen IS NOT NULL THEN
            IF NOT gopush.has_room_v1(p_group, p_consumer, p_max_consumers) THEN
                RETURN 'conflict';
            END IF;
            v_consumer := gopush.touch_consumer_v1(p_group, p_consumer, p_seen);
        ELSIF cardinality(v_dropped) < (
            SELECT count(*) FROM gopush.pending WHERE group_id = p_group AND consumer_id = v_consumer
        ) THEN
            RETURN 'conflict'; -- The consumer has received more messages.
        ELSE
            DELETE FROM gopush.consumers WHERE group_id = p_group AND name_hash = sha256(p_consumer);
        END IF;
    END IF;

    DELETE FROM gopush.pending WHERE group_id = p_group AND mid = ANY (v_dropped);
    INSERT INTO gopush.pending (group_id, mid, consumer_id, delivered, deliveries)
    SELECT p_group, u.mid, v_consumer, u.delivered, u.deliveries
    FROM unnest(p_mids, p_delivered, p_deliveries) u (mid, delivered, deliveries)
    WHERE u.deliveries <> -1
    ON CONFLICT (group_id, mid) DO UPDATE
    SET consumer_id = v_consumer, delivered = excluded.delivered, deliveries = excluded.deliveries;
    UPDATE gopush.groups SET last = greatest(last, p_last), max_pending = max_pending + v_added
    WHERE id = p_group AND (last < p_last OR v_added > 0);
    RETURN 'ok';
END $$;
