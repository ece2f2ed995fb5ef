-- cut_v1 removes messages from keys that the caller has locked, and updates their records. It first
-- removes the expired messages. It then removes the oldest messages until key number i has at most
-- p_keeps[i] messages, and none with an ID below p_min_ids[i]. A null means no such limit. The
-- result is the number of unexpired messages that were removed.
--
-- An expired message is either among the oldest messages of its key, or is an early message, which
-- the index messages_early finds. So the cost depends only on the number of messages removed. If
-- p_batch is not null, about 2 * p_batch messages are removed from each key at most. Use p_batch
-- only in calls that remove nothing but expired messages.
CREATE FUNCTION gopush.cut_v1(
    p_keys bytea[], p_keeps bigint[], p_min_ids bigint[], p_now bigint,
    p_batch bigint DEFAULT NULL, p_after_append boolean DEFAULT false
) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_removed bigint;
BEGIN
    WITH cuts AS MATERIALIZED (
        SELECT r.id, r.key_row, r.last, r.added, r.used, r.latest, r.present, r.claimed,
               r.first AS old_first, r.length AS old_length, early.rows AS early_rows,
               early.until AS early_until, survivor.mid AS first, survivor.expires AS first_expires,
               coalesce(r.length - cardinality(early.rows) - skip.count - survivor.place + 1, 0)
                   AS length,
               -- After an append, the record stays in the newest message if that message stays.
               CASE WHEN p_after_append AND survivor.mid IS NOT NULL
                         AND (SELECT m.expires > p_now FROM gopush.messages m
                              WHERE m.ctid = r.message_row)
                    THEN r.message_row END AS message_row
        FROM unnest(p_keys, p_keeps, p_min_ids) k(key, keep, min_id)
        CROSS JOIN LATERAL (SELECT * FROM gopush.records r WHERE r.key = k.key OFFSET 0) r
        -- The early messages that expire up to the time "until" are removed.
        CROSS JOIN LATERAL (
            SELECT coalesce(array_agg(m.ctid), '{}') AS rows, coalesce(max(m.expires), -1) AS until
            FROM (
                SELECT m.ctid, m.expires FROM gopush.messages m
                WHERE m.key_id = r.id AND m.latest IS NOT NULL AND m.expires <= p_now
                ORDER BY m.expires FETCH FIRST (coalesce(p_batch, r.length)) ROWS WITH TIES
            ) m
        ) early
        CROSS JOIN LATERAL (
            SELECT greatest(r.length - cardinality(early.rows) - k.keep, 0) AS count
        ) skip
        -- The survivor is the oldest message that is kept. It becomes the key's first message.
        LEFT JOIN LATERAL (
            SELECT * FROM (
                SELECT m.*, row_number() OVER (ROWS UNBOUNDED PRECEDING) AS place FROM (
                    SELECT m.mid, m.expires FROM gopush.messages m
                    WHERE r.length > 0 AND m.key_id = r.id AND m.mid >= r.first
                      AND (m.latest IS NULL OR m.expires > early.until)
                    ORDER BY m.mid OFFSET skip.count
                ) m
            ) m
            WHERE m.expires > p_now AND m.mid >= coalesce(k.min_id, 0) OR m.place > p_batch
            LIMIT 1
        ) survivor ON true
    ), removed AS (
        DELETE FROM gopush.messages
        WHERE ctid = ANY (ARRAY(
            SELECT unnest(c.early_rows) FROM cuts c
            UNION ALL
            SELECT m.ctid FROM cuts c, LATERAL (
                SELECT m.ctid FROM gopush.messages m
                WHERE c.old_length > c.length AND m.key_id = c.id
                  AND m.mid BETWEEN c.old_first AND coalesce(c.first - 1, c.last)
                OFFSET 0
            ) m))
        RETURNING expires
    ), saved_in_message AS (
        UPDATE gopush.messages m SET first = c.first, length = c.length
        FROM cuts c WHERE m.ctid = c.message_row
    ), saved_in_key AS (
        UPDATE gopush.keys k
        SET last = c.last, added = c.added, first = coalesce(c.first, 0), length = c.length,
            used = c.used, present = c.present,
            latest = CASE c.length WHEN 0 THEN 0 ELSE c.latest END,
            sweep_at = CASE c.length
                WHEN 0 THEN gopush.drop_time_v1(c.last, c.used, c.claimed, p_now)
                ELSE gopush.sweep_time_v1(least(c.first_expires, (
                    SELECT m.expires FROM gopush.messages m
                    WHERE m.key_id = c.id AND m.latest IS NOT NULL AND m.expires > c.early_until
                    ORDER BY m.expires LIMIT 1)), p_now)
            END
        FROM cuts c WHERE k.ctid = c.key_row AND c.message_row IS NULL
    )
    SELECT count(*) FILTER (WHERE expires > p_now) INTO v_removed FROM removed;
    RETURN v_removed;
END $$;

-- sweep_time_v1 returns when to sweep a key whose next message expires at the given time. Waiting
-- for a minute lets one sweep remove many messages of a busy key.
CREATE FUNCTION gopush.sweep_time_v1(expires bigint, now bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE
RETURN CASE WHEN expires <= now THEN now ELSE greatest(expires, now + 60000) END;

-- drop_time_v1 returns when the row of a key without messages may be dropped. An owner's claim is
-- kept for a week. A record is kept for 31 days, a day more than store.Info promises.
CREATE FUNCTION gopush.drop_time_v1(last bigint, used bigint, claimed bigint, now bigint)
RETURNS bigint
LANGUAGE sql IMMUTABLE
RETURN greatest(greatest(last / 10000, used) + 31 * 86400000::bigint, claimed + 7 * 86400000, now);

-- lock_known_keys_v1 locks those of the keys that have a row, and returns them.
CREATE FUNCTION gopush.lock_known_keys_v1(p_keys bytea[], p_now bigint) RETURNS bytea[]
LANGUAGE plpgsql AS $$
DECLARE
    v_known bytea[] := ARRAY(SELECT key FROM gopush.keys WHERE key = ANY (p_keys));
BEGIN
    PERFORM gopush.lock_keys_v1(v_known, p_now);
    RETURN v_known;
END $$;

-- trim_v1 implements store.Store.Trim.
CREATE FUNCTION gopush.trim_v1(p_key bytea, p_keep bigint, p_min_id bigint, p_now bigint)
RETURNS bigint
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF gopush.lock_known_keys_v1(ARRAY[p_key], p_now) = '{}' THEN
        RETURN 0;
    END IF;
    RETURN gopush.cut_v1(ARRAY[p_key], ARRAY[p_keep], ARRAY[p_min_id], p_now);
END $$;

-- delete_messages_v1 removes messages of a key, and returns how many of them were unexpired.
CREATE FUNCTION gopush.delete_messages_v1(p_key bytea, p_mids bigint[], p_now bigint) RETURNS bigint
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_record gopush.records;
    v_removed bigint;
    v_unexpired bigint;
BEGIN
    IF gopush.lock_known_keys_v1(ARRAY[p_key], p_now) = '{}' THEN
        RETURN 0;
    END IF;
    SELECT * INTO v_record FROM gopush.records WHERE key = p_key;

    WITH removed AS (
        DELETE FROM gopush.messages WHERE ctid = ANY (ARRAY(
            SELECT (SELECT m.ctid FROM gopush.messages m WHERE m.key_id = v_record.id AND m.mid = id)
            FROM unnest(p_mids) id))
        RETURNING expires
    )
    SELECT count(*), count(*) FILTER (WHERE expires > p_now) INTO v_removed, v_unexpired FROM removed;

    IF v_removed > 0 THEN
        -- The message that held the record may have been deleted, so the record is copied into the
        -- key's row. The call of cut_v1 below then corrects the column "first".
        UPDATE gopush.keys
        SET last = v_record.last, added = v_record.added, first = v_record.first,
            length = v_record.length - v_removed, used = v_record.used, latest = v_record.latest,
            present = true
        WHERE key = p_key;
        PERFORM gopush.cut_v1(ARRAY[p_key], NULL, NULL, p_now);
    END IF;
    RETURN v_unexpired;
END $$;

-- delete_keys_v1 deletes keys as a whole. It returns how many of them existed, and how many
-- unexpired messages they had.
CREATE FUNCTION gopush.delete_keys_v1(
    p_keys bytea[], p_now bigint, OUT existed bigint, OUT removed bigint
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_keys bytea[] := gopush.lock_known_keys_v1(p_keys, p_now);
BEGIN
    removed := gopush.cut_v1(v_keys, array_fill(0::bigint, ARRAY[cardinality(v_keys)]), NULL, p_now);
    WITH deleted AS (
        UPDATE gopush.keys SET present = false WHERE key = ANY (v_keys) AND present RETURNING key
    )
    SELECT count(*), array_agg(key) INTO existed, v_keys FROM deleted;
    IF existed > 0 THEN
        PERFORM gopush.drop_groups_v1(v_keys);
    END IF;
END $$;
