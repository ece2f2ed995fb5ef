-- append_one_v1 is a shortcut of append_v2 for a single message that is not part of a stream. The
-- statements of append_v2 work on arrays, and PostgreSQL needs longer to set up their plans than to
-- store one message. The parameters are the elements of those arrays.
--
-- The function returns the Prev of the stored message. It returns null and stores no message if the
-- append may have to be refused, if the key may be a stream, if the key needs an earlier sweep, or
-- if it may have messages to spare. The general statements of append_v2 then handle the message.
CREATE OR REPLACE FUNCTION gopush.append_one_v1(
    p_now bigint, p_idempotency_expires bigint, p_key bytea, p_prev bigint, p_earliest bigint,
    p_owner bytea, p_epoch bigint, p_generation bigint, p_mid bigint, p_expires bigint,
    p_gid bigint, p_size integer, p_form smallint, p_payload bytea, p_meta bytea, p_keep bigint,
    p_min_id bigint, p_name uuid
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    c_never CONSTANT bigint := 1099511627776000; -- message.Never
    r gopush.keys; -- the key's record
    v_first bigint;
BEGIN
    -- This statement locks or creates the key's row, as lock_keys_v1 does. It returns the row only
    -- if it has created it. For an owner from a lost epoch, neither this statement nor the next one
    -- finds a row.
    INSERT INTO gopush.keys (key, since, sweep_at)
    SELECT p_key, gopush.unknown_since_v1(created, dropped, p_now),
           least(p_earliest, p_now + 7 * 86400000)
    FROM gopush.meta WHERE one AND (p_epoch = 0 OR p_epoch >= lost_epoch)
    ON CONFLICT (key) DO UPDATE SET used = 0 WHERE false
    RETURNING * INTO r;

    IF NOT FOUND THEN
        SELECT k.id, gopush.last_after_loss_v1(k.last, k.since, m.lost), k.added, k.first, k.length,
               k.latest
        INTO r.id, r.last, r.added, r.first, r.length, r.latest
        FROM (SELECT * FROM gopush.records WHERE key = p_key OFFSET 0) k, gopush.meta m
        WHERE m.one AND k.latest < c_never AND k.sweep_at <= p_earliest + 60000
          AND (p_epoch = 0 OR 0 = gopush.locked_out_by_v1(
              k.owner, k.epoch, k.generation, p_owner, p_epoch, p_generation, m.lost_epoch));
    END IF;
    IF NOT FOUND OR p_mid <= r.last OR p_prev NOT IN (-1, r.last) THEN
        RETURN NULL;
    END IF;
    IF r.length >= p_keep AND gopush.may_spare_v1(p_key) THEN
        RETURN NULL;
    END IF;

    IF p_name IS NOT NULL THEN
        INSERT INTO gopush.idempotency VALUES (p_name, p_mid, p_idempotency_expires)
        ON CONFLICT DO NOTHING;
        IF NOT FOUND THEN
            RETURN NULL;
        END IF;
    END IF;

    v_first := CASE r.length WHEN 0 THEN p_mid ELSE r.first END;
    INSERT INTO gopush.messages
        (key_id, mid, prev, expires, added, first, length, used, latest, gid, size, form, payload,
         meta)
    VALUES (r.id, p_mid, r.last, p_expires, r.added + 1, v_first, r.length + 1, p_now,
            nullif(greatest(r.latest, p_expires), p_expires), p_gid, p_size, p_form,
            coalesce(p_payload, ''), p_meta);

    IF r.length + 1 > p_keep OR v_first < p_min_id THEN
        PERFORM gopush.cut_v1(ARRAY[p_key], ARRAY[p_keep], ARRAY[p_min_id], p_now,
                              p_after_append => true);
    END IF;
    RETURN r.last;
END $$;
