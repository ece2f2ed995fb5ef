-- delete_short_keys_v1 deletes those of the keys that have at most p_max_length messages, as
-- delete_keys_v2 does. It returns a row for each of them that the store knows, with the number of
-- its unexpired messages. It does not lock the longer keys, and returns rows with is_long for them.
CREATE OR REPLACE FUNCTION gopush.delete_short_keys_v1(p_keys bytea[], p_max_length bigint, p_now bigint)
RETURNS TABLE (name bytea, is_long boolean, existed boolean, removed bigint)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_short bytea[];
    v_long bytea[];
BEGIN
    SELECT array_agg(r.key) FILTER (WHERE r.length <= p_max_length),
           array_agg(r.key) FILTER (WHERE r.length > p_max_length)
    INTO v_short, v_long
    FROM (SELECT DISTINCT unnest(p_keys) AS key) k,
         LATERAL (SELECT * FROM gopush.records r WHERE r.key = k.key OFFSET 0) r;
    RETURN QUERY SELECT unnest(v_long), true, false, 0::bigint;
    IF v_short IS NULL THEN
        RETURN;
    END IF;

    PERFORM gopush.lock_keys_v1(v_short, p_now);
    RETURN QUERY
    SELECT r.key, false, r.present,
           (SELECT count(*) FROM gopush.messages m
            WHERE r.length > 0 AND m.key_id = r.id AND m.mid >= r.first AND m.expires > p_now)
    FROM unnest(v_short) k(key), LATERAL (SELECT * FROM gopush.records r WHERE r.key = k.key OFFSET 0) r;
    PERFORM gopush.delete_keys_v2(v_short, p_now);
END $$;
