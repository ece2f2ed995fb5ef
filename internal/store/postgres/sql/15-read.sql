-- range_v1 reads ranges of unexpired messages. Each row has the number of its query, from 1. A
-- message counts towards the byte limit with its size plus p_overhead. If p_strict is false, the
-- first message of a query is returned even if it exceeds the byte limit. If a limit cuts a range
-- short, a row with the mid 0 follows.
CREATE FUNCTION gopush.range_v1(
    p_keys bytea[], p_from bigint[], p_to bigint[], p_reverse boolean[], p_limits bigint[],
    p_max_bytes bigint[], p_overhead integer, p_strict boolean, p_now bigint
) RETURNS TABLE (query integer, mid bigint, prev bigint, expires bigint, gid bigint, form smallint,
                 payload bytea, meta bytea)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_id bigint; v_first bigint; v_count bigint; v_bytes bigint; v_size integer;
    v_messages refcursor;
BEGIN
    FOR i IN 1 .. cardinality(p_keys) LOOP
        -- Starting at the first message skips deleted rows that are not vacuumed yet.
        SELECT r.id, greatest(r.first, p_from[i]) INTO v_id, v_first
        FROM gopush.records r WHERE r.key = p_keys[i] AND r.length > 0 AND r.last >= p_from[i];
        CONTINUE WHEN NOT FOUND;

        -- Unlike a query with a running sum, a cursor reads no further than the byte limit.
        IF p_reverse[i] THEN
            OPEN v_messages NO SCROLL FOR
            SELECT m.mid, m.prev, m.expires, m.gid, m.form, m.payload, m.meta, m.size
            FROM gopush.messages m
            WHERE m.key_id = v_id AND m.mid BETWEEN v_first AND p_to[i] AND m.expires > p_now
            ORDER BY m.mid DESC;
        ELSE
            OPEN v_messages NO SCROLL FOR
            SELECT m.mid, m.prev, m.expires, m.gid, m.form, m.payload, m.meta, m.size
            FROM gopush.messages m
            WHERE m.key_id = v_id AND m.mid BETWEEN v_first AND p_to[i] AND m.expires > p_now
            ORDER BY m.mid;
        END IF;
        query := i; v_count := 0; v_bytes := 0;
        LOOP
            FETCH v_messages INTO mid, prev, expires, gid, form, payload, meta, v_size;
            EXIT WHEN NOT FOUND;
            v_count := v_count + 1;
            v_bytes := v_bytes + v_size + p_overhead;
            IF v_count > p_limits[i] OR v_bytes > p_max_bytes[i] AND (p_strict OR v_count > 1) THEN
                mid := 0; payload := NULL; meta := NULL;
                RETURN NEXT;
                EXIT;
            END IF;
            RETURN NEXT;
        END LOOP;
        CLOSE v_messages;
    END LOOP;
END $$;

-- backlog_v1 implements Store.BacklogBatch. It returns a row for each message, or one row with
-- the mid 0 for a query without messages.
CREATE FUNCTION gopush.backlog_v1(
    p_keys bytea[], p_after bigint[], p_limits bigint[], p_max_bytes bigint[], p_now bigint
) RETURNS TABLE (query bigint, last bigint, since bigint, too_long boolean, mid bigint, prev bigint,
                 expires bigint, gid bigint, form smallint, payload bytea, meta bytea)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT q.n, i.last, i.since, b.too_long, coalesce(m.mid, 0), coalesce(m.prev, 0),
           coalesce(m.expires, 0), coalesce(m.gid, 0), coalesce(m.form, 0::smallint), m.payload,
           m.meta
    FROM unnest(p_keys, p_after, p_limits, p_max_bytes)
             WITH ORDINALITY q(key, after, max_count, max_bytes, n)
    CROSS JOIN gopush.info_of_v1(q.key, p_now) i
    CROSS JOIN LATERAL (
        SELECT count(*) > q.max_count OR coalesce(sum(m.size), 0) > q.max_bytes AS too_long
        FROM (
            SELECT m.size FROM gopush.messages m
            WHERE i.length > 0 AND i.last > q.after
              AND m.key_id = i.id AND m.mid > greatest(q.after, i.first - 1)
            ORDER BY m.mid LIMIT q.max_count + 1
        ) m
    ) b
    LEFT JOIN LATERAL (
        SELECT * FROM gopush.messages m
        WHERE i.length > 0 AND i.last > q.after AND NOT b.too_long
          AND m.key_id = i.id AND m.mid > greatest(q.after, i.first - 1) AND m.expires > p_now
        ORDER BY m.mid OFFSET 0
    ) m ON true;
END $$;
