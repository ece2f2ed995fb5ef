-- Only old nodes call deliver_v1. It is deliver_v2 without the check for overtaken reads.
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
