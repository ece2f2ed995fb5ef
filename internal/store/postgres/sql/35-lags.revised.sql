-- list_groups_v2 is like list_groups_v1. For a group that is far behind, it counts the messages that
-- the group has got; see store.Info.IsFarBehind. p_max_counted is store.MaxCounted.
CREATE OR REPLACE FUNCTION gopush.list_groups_v2(p_key bytea, p_now bigint, p_max_counted bigint)
RETURNS TABLE (name bytea, last bigint, read bigint, lag bigint, consumers bigint, pending bigint)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT g.name, coalesce(g.last, 0), coalesce(g.read, 0),
           CASE WHEN r.length > p_max_counted
                     AND (g.last < r.first OR g.read >= 0 AND 2 * (r.added - g.read) > r.length)
           THEN r.length - (SELECT count(*) FROM gopush.messages m
                            WHERE m.key_id = r.id AND m.mid BETWEEN r.first AND g.last)
           ELSE (SELECT count(*) FROM gopush.messages m
                 WHERE m.key_id = r.id AND m.mid > g.last AND m.expires > p_now)
           END,
           (SELECT count(*) FROM gopush.consumers c WHERE c.group_id = g.id),
           (SELECT count(*) FROM gopush.pending p WHERE p.group_id = g.id)
    FROM gopush.records r LEFT JOIN gopush.groups g ON g.key = r.key
    WHERE r.key = p_key AND r.present
    ORDER BY g.name;
END $$;
