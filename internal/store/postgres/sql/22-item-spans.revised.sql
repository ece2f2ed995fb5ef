-- read_items_v1 is list_items_v1 for many spans. n is the position of a span, from 1. An empty end
-- or a limit of 0 means no bound. The rows of each span are ordered by name.
CREATE OR REPLACE FUNCTION gopush.read_items_v1(
    p_sets bytea[], p_starts bytea[], p_ends bytea[], p_limits bigint[], p_now bigint
) RETURNS TABLE (name bytea, version bigint, value bytea, expires bigint, n bigint)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_last_head bytea := decode(repeat('ff', 1024), 'hex');
BEGIN
    RETURN QUERY
    SELECT i.*, s.n
    FROM unnest(p_sets, p_starts, p_ends, p_limits)
        WITH ORDINALITY s (set_name, low, high, max_rows, n), LATERAL (
        SELECT i.head || i.tail, i.version, i.value, i.expires
        FROM gopush.items i
        WHERE i.set_name = s.set_name
            AND i.head >= gopush.name_head_v1(s.low)
            AND i.head <= coalesce(gopush.name_head_v1(nullif(s.high, '')), v_last_head)
            AND i.head || i.tail >= s.low AND (s.high = '' OR i.head || i.tail < s.high)
            AND i.expires > p_now
        ORDER BY i.head, i.tail LIMIT nullif(s.max_rows, 0)
    ) i;
END $$;
