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

-- deliver_v1 performs a batch of consumer group reads. Each read delivers a group's new messages to
-- one consumer. The reads must name different keys, and n is the position of a read, from 1. A
-- limit of 0 means no limit. If p_whole is true, a read delivers nothing if its messages exceed its
-- byte limit, which then applies even if it is 0. Each message then counts with its size plus
-- p_overhead.
--
-- The result has a row with the outcome for each read that fails, and a row for each delivered
-- message. However, the locks are held until the result is sent, and sending a large result to a
-- frozen node would block. So a read whose messages would take the result beyond p_inline_bytes
-- gets a single row with the outcome 'ok'. Its column "extent" has the first ID, the last ID, the
-- number and the total size of the delivered messages. The node then reads those messages
-- separately.
CREATE FUNCTION gopush.deliver_v1(
    p_keys bytea[], p_names bytea[], p_consumers bytea[], p_counts bigint[], p_max_bytes bigint[],
    p_no_acks boolean[], p_whole boolean, p_overhead bigint, p_inline_bytes bigint,
    p_max_consumers bigint, p_max_stored bigint, p_now bigint
) RETURNS TABLE (n bigint, outcome text, extent bigint[], message gopush.messages)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    q          record;
    g          gopush.groups;
    r          gopush.records;
    m          gopush.messages;
    v_messages gopush.messages[];
    v_mids     bigint[];
    v_bytes    bigint; -- the size of the messages, including p_overhead
BEGIN
    PERFORM gopush.use_groups_v1(p_keys, p_names, p_now);
    <<reads>>
    FOR q IN
        SELECT * FROM unnest(p_keys, p_names, p_consumers, p_counts, p_max_bytes, p_no_acks)
            WITH ORDINALITY u (key, name, consumer, count, max_bytes, no_ack, n)
        ORDER BY u.key
    LOOP
        -- A read that finds no new message takes no lock and writes nothing.
        SELECT * INTO g FROM gopush.groups WHERE key = q.key AND name_hash = sha256(q.name);
        SELECT * INTO r FROM gopush.records WHERE key = q.key;
        IF g.last < r.last THEN
            SELECT * INTO g FROM gopush.groups WHERE id = g.id FOR NO KEY UPDATE;
            SELECT * INTO r FROM gopush.records WHERE key = q.key;
        END IF;
        n := q.n;
        extent := NULL;
        message := NULL;
        IF g.id IS NULL THEN
            outcome := gopush.missing_group_v1(q.key);
            RETURN NEXT;
            CONTINUE;
        ELSIF NOT gopush.has_room_v1(g.id, q.consumer, p_max_consumers) THEN
            outcome := 'too many';
            RETURN NEXT;
            CONTINUE;
        END IF;
        CONTINUE WHEN g.last >= r.last;

        v_messages := '{}';
        v_mids := '{}';
        v_bytes := 0;
        FOR m IN
            SELECT * FROM gopush.messages
            WHERE key_id = r.id AND mid > g.last AND mid <= r.last AND expires > p_now
            ORDER BY mid LIMIT nullif(q.count, 0)
        LOOP
            IF p_whole AND v_bytes + m.size + p_overhead > q.max_bytes THEN
                outcome := 'too large';
                RETURN NEXT;
                CONTINUE reads;
            END IF;
            EXIT WHEN q.max_bytes > 0 AND v_mids <> '{}'
                AND v_bytes - p_overhead * cardinality(v_mids) + m.size > q.max_bytes;
            v_bytes := v_bytes + m.size + p_overhead;
            v_mids := v_mids || m.mid;
            IF v_bytes <= p_inline_bytes THEN
                v_messages := v_messages || m;
            END IF;
        END LOOP;
        CONTINUE WHEN v_mids = '{}';

        PERFORM gopush.record_delivery_v1(g, r, q.consumer, v_mids, q.no_ack, p_max_stored, p_now);
        outcome := 'ok';
        IF v_bytes > p_inline_bytes THEN
            extent := ARRAY[v_mids[1], v_mids[cardinality(v_mids)], cardinality(v_mids), v_bytes];
            RETURN NEXT;
        ELSE
            p_inline_bytes := p_inline_bytes - v_bytes;
            FOREACH message IN ARRAY v_messages LOOP
                RETURN NEXT;
            END LOOP;
        END IF;
    END LOOP;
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
