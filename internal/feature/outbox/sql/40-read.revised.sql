-- outbox_problem_v1 returns why a row cannot be pushed, or null. The function push inserts no such
-- row, but an INSERT can. The parameters are rows of outbox and outbox_limits. Naming those types
-- would keep pg_restore from replacing the tables with those of an earlier version's dump.
CREATE OR REPLACE FUNCTION gopush.outbox_problem_v1(o record, l record)
RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    tags jsonb := o.tags;
BEGIN
    -- The node checks the other options in such an array; see 25-options.revised.sql.
    IF (tags -> 0 ?| ARRAY['replace', 'at', 'cancel'] OR tags -> 1 ? 'priority')
        AND octet_length(tags::text) < 1048576 THEN
        tags := nullif(tags -> 0 -> 'tags', 'null');
    END IF;
    PERFORM gopush.outbox_check_options_v1(o.expire, o.wake_after, tags),
        convert_to(o.tags::text, 'UTF8');
    RETURN CASE
        WHEN length(convert_to(o.key, 'UTF8')) > l.max_key_bytes THEN
            format('bad key: it is longer than max_key_bytes, which is %s', l.max_key_bytes)
        WHEN o.key = nullif(l.reserved_key, '') THEN
            'bad key: only nodes may push to it while events are on'
        WHEN length(o.payload) > l.max_message_bytes THEN
            format('message too large: it has %s bytes, and max_message_bytes is %s',
                length(o.payload), l.max_message_bytes)
    END;
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
    RETURN regexp_replace(SQLERRM, '^gopush: ', '');
END
$$;

-- outbox_waiting_v2 returns the rows of a pass, except the rows whose key is in "skipped". The
-- planner inlines it. A row was copied from another server if its transaction ID is from "future"
-- on, or is later than that of the transaction that has written the row here.
CREATE OR REPLACE FUNCTION gopush.outbox_waiting_v2(
    snapshot pg_snapshot, future xid8, first_id bigint, last_id bigint, skipped text[]
) RETURNS TABLE (id bigint, xid xid8, key text, priority text) LANGUAGE sql STABLE AS $$
    SELECT id, xid, key, tags -> 1 ->> 'priority' FROM gopush.outbox
    WHERE id BETWEEN first_id AND last_id
        AND (pg_visible_in_snapshot(xid, snapshot) OR xid >= future OR age(xid::xid) < age(xmin))
        AND key NOT IN (SELECT unnest(skipped))
$$;

-- outbox_overtakers_v1 returns the IDs of the rows that may overtake others. Bulk rows are those
-- with the priority low, and those of transactions with more than 100 rows without a priority. The
-- result has up to max_rows other rows that follow no bulk row with the same key. It also has up to
-- max_rows rows that have the priority high, or precede such a row in their key. The function reads
-- all rows of the pass up to five times.
CREATE OR REPLACE FUNCTION gopush.outbox_overtakers_v1(
    snapshot pg_snapshot, future xid8, first_id bigint, last_id bigint, skipped text[],
    max_rows integer
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
    large xid8[];
    has_low boolean;
    has_high boolean;
    last_high jsonb; -- the ID of each key's last row with the priority high
    urgent bigint[] := '{}';
    ids bigint[];
    keys text[];
BEGIN
    SELECT array_agg(xid) FILTER (WHERE plain > 100), bool_or(low), bool_or(high)
    INTO large, has_low, has_high FROM (
        SELECT xid, count(*) - count(priority) AS plain,
            bool_or(priority = 'low') AS low, bool_or(priority = 'high') AS high
        FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped) GROUP BY xid
    ) transactions;
    IF has_high THEN
        SELECT jsonb_object_agg(left(key, 1000), id ORDER BY id) INTO last_high FROM (
            SELECT id, key FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped)
            WHERE priority = 'high' ORDER BY id LIMIT max_rows
        ) first_high;
        urgent := ARRAY(
            SELECT id FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped)
            WHERE id <= (last_high -> left(key, 1000))::bigint ORDER BY id LIMIT max_rows);
    END IF;
    IF large IS NULL AND has_low IS NOT TRUE THEN
        RETURN urgent;
    END IF;
    SELECT array_agg(id), array_agg(key), max(id) INTO ids, keys, last_id FROM (
        SELECT id, left(key, 1000) AS key
        FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped)
        WHERE xid NOT IN (SELECT unnest(large)) AND priority IS DISTINCT FROM 'low'
        ORDER BY id LIMIT max_rows
    ) small;
    RETURN urgent || ARRAY(
        WITH first_large AS MATERIALIZED (
            SELECT left(key, 1000) AS key, min(id) AS id
            FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped)
            -- IS TRUE makes the planner use hash tables, instead of joins that may be quadratic.
            WHERE (left(key, 1000) IN (SELECT unnest(keys))) IS TRUE
                AND (xid IN (SELECT unnest(large)) OR priority = 'low') IS TRUE
            GROUP BY 1
        )
        SELECT s.id FROM unnest(ids, keys) s (id, key)
        WHERE NOT EXISTS (SELECT FROM first_large l WHERE l.key = s.key AND l.id < s.id));
END
$$;

-- outbox_read_v2 returns the next rows of a pass in the order of their IDs, or only the result of
-- outbox_overtakers_v1. It stops after max_rows rows, or after the row with which the total size
-- reaches max_bytes. Durations are in milliseconds. If a row has a problem, the function leaves out
-- its content, which may be huge or impossible to convert.
CREATE OR REPLACE FUNCTION gopush.outbox_read_v2(
    snapshot pg_snapshot, server timestamptz, first_id bigint, last_id bigint, skipped text[],
    max_rows integer, max_bytes integer, only_overtakers boolean
) RETURNS TABLE (
    id bigint, idem uuid, age bigint, problem text, key bytea, payload bytea,
    expire bigint, wake_after bigint, tags bytea
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    future xid8 := pg_snapshot_xmax(pg_current_snapshot());
    is_utf8 boolean := getdatabaseencoding() = 'UTF8';
    l gopush.outbox_limits;
    ids bigint[];
BEGIN
    IF server <> gopush.outbox_server_v1() THEN
        RAISE 'the database has restarted or failed over';
    END IF;
    SELECT * INTO l FROM gopush.outbox_limits WHERE one;
    IF only_overtakers THEN
        ids := gopush.outbox_overtakers_v1(snapshot, future, first_id, last_id, skipped, max_rows);
    ELSE
        ids := ARRAY(
            SELECT o.id FROM gopush.outbox_waiting_v2(snapshot, future, first_id, last_id, skipped) o
            ORDER BY o.id LIMIT max_rows);
    END IF;

    RETURN QUERY
    WITH checked AS (
        -- Most rows are valid at first sight, which saves a call.
        SELECT o.*, CASE
            WHEN is_utf8 AND octet_length(o.key) <= l.max_key_bytes AND o.key <> l.reserved_key
                AND length(o.payload) <= l.max_message_bytes AND o.tags IS NULL
                AND o.wake_after IS NULL
                AND coalesce(date_part('epoch', o.expire), 0) BETWEEN 0 AND 4294967295
            THEN NULL ELSE gopush.outbox_problem_v1(o, l) END AS problem
        FROM gopush.outbox o WHERE o.id = ANY (ids) ORDER BY o.id OFFSET 0
    ), sized AS (
        SELECT c.*, sum(length(c.payload) + coalesce(octet_length(c.tags::text), 0))
            FILTER (WHERE c.problem IS NULL)
            OVER (ORDER BY c.id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM checked c
    )
    SELECT s.id, s.idem,
        (1000 * date_part('epoch', now() - least(greatest(s.created, 'epoch'), now())))::bigint,
        coalesce(s.problem, ''),
        CASE WHEN s.problem IS NULL THEN convert_to(s.key, 'UTF8')
             WHEN is_utf8 THEN convert_to(left(s.key, 80), 'UTF8') END,
        CASE WHEN s.problem IS NULL THEN s.payload END,
        CASE WHEN s.problem IS NULL THEN ceil(extract(epoch FROM s.expire) * 1000)::bigint END,
        CASE WHEN s.problem IS NULL THEN ceil(extract(epoch FROM s.wake_after) * 1000)::bigint END,
        CASE WHEN s.problem IS NULL THEN convert_to(s.tags::text, 'UTF8') END
    FROM sized s WHERE coalesce(s.bytes_before, 0) < max_bytes
    ORDER BY s.id;
END
$$;
