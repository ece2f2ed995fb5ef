-- Only nodes of version 0.3.0 call this function. Later versions call outbox_read_v2.
CREATE FUNCTION gopush.outbox_read_v1(
    snapshot pg_snapshot, server timestamptz, first_id bigint, last_id bigint, skipped bytea[],
    max_rows integer, max_bytes integer
) RETURNS TABLE (
    id bigint, idem uuid, age bigint, key bytea, payload bytea,
    expire bigint, wake_after bigint, tags bytea
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    -- A visible row with this or a higher transaction ID was copied from another server.
    future xid8 := pg_snapshot_xmax(pg_current_snapshot());
BEGIN
    IF server <> gopush.outbox_server_v1() THEN
        RAISE 'the database has restarted or failed over';
    END IF;
    RETURN QUERY
    SELECT p.id, p.idem, (extract(epoch FROM statement_timestamp() - p.created) * 1000)::bigint,
        convert_to(p.key, 'UTF8'), p.payload, ceil(extract(epoch FROM p.expire) * 1000)::bigint,
        ceil(extract(epoch FROM p.wake_after) * 1000)::bigint, convert_to(p.tags::text, 'UTF8')
    FROM (
        SELECT o.*, sum(length(o.payload) + coalesce(octet_length(o.tags::text), 0)) OVER (
            ORDER BY o.id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM gopush.outbox o
        WHERE o.id BETWEEN first_id AND last_id
            AND (pg_visible_in_snapshot(o.xid, snapshot) OR o.xid >= future)
            AND convert_to(o.key, 'UTF8') NOT IN (SELECT unnest(skipped))
        ORDER BY o.id LIMIT max_rows
    ) p
    WHERE coalesce(p.bytes_before, 0) < max_bytes
    ORDER BY p.id;
END
$$;
