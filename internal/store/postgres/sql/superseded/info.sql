-- Only old nodes call info_v1. It is info_v2 without the column is_stream.
CREATE FUNCTION gopush.info_v1(p_keys bytea[], p_now bigint)
RETURNS TABLE (first bigint, last bigint, length bigint, added bigint, since bigint,
               present boolean)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT i.first, i.last, i.length, i.added, i.since, i.present
    FROM unnest(p_keys) WITH ORDINALITY k(key, n), gopush.info_of_v1(k.key, p_now) i
    ORDER BY k.n;
END $$;
