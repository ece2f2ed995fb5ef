-- sweep_keys_v1 sweeps up to p_limit keys that became due from p_from to p_now. It removes up to
-- about p_batch expired messages of each, and drops the rows that are no longer needed. It skips
-- locked keys, so nodes can sweep at the same time. It returns how many keys it has swept.
CREATE FUNCTION gopush.sweep_keys_v1(p_from bigint, p_now bigint, p_limit integer, p_batch integer)
RETURNS integer
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_keys bytea[] := ARRAY(
        SELECT key FROM gopush.keys WHERE sweep_at BETWEEN p_from AND p_now
        ORDER BY sweep_at LIMIT p_limit FOR UPDATE SKIP LOCKED);
    v_last bigint;
BEGIN
    IF v_keys = '{}' THEN
        RETURN 0;
    END IF;
    PERFORM gopush.cut_v1(v_keys, NULL, NULL, p_now, p_batch);

    WITH dropped AS (
        DELETE FROM gopush.keys
        WHERE ctid = ANY (ARRAY(
            SELECT k.ctid FROM (SELECT ctid, * FROM gopush.keys WHERE key = ANY (v_keys) OFFSET 0) k
            WHERE k.length = 0 AND k.sweep_at <= p_now))
        RETURNING last
    )
    SELECT max(last) INTO v_last FROM dropped;
    IF v_last > 0 THEN
        -- Most calls read the row in meta, and must scan all versions of it that an open
        -- transaction keeps alive. To update the row rarely, "dropped" is set an hour higher than
        -- necessary. Records are kept for a day longer than promised, so the value is still more
        -- than 30 days old.
        UPDATE gopush.meta SET dropped = v_last + 36000000000 WHERE one AND dropped < v_last;
    END IF;
    RETURN cardinality(v_keys);
END $$;

-- sweep_idempotency_v1 removes up to p_limit idempotency keys that expired from p_from to p_now,
-- and returns their number.
CREATE FUNCTION gopush.sweep_idempotency_v1(p_from bigint, p_now bigint, p_limit integer)
RETURNS integer
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_removed integer;
BEGIN
    DELETE FROM gopush.idempotency WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM gopush.idempotency WHERE expires BETWEEN p_from AND p_now
        ORDER BY expires LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_removed = ROW_COUNT;
    RETURN v_removed;
END $$;
