-- These functions implement store.Shared. They return few rows with packed values, because a
-- row costs more time and more bytes than the data in it.

-- head_meta_v1 returns the fields of an encoded message.Meta that a store.Head needs: the sender's
-- user (kind 1), the name (10) and the first ID (11). Two bytes with their length precede them.
CREATE OR REPLACE FUNCTION gopush.head_meta_v1(p_meta bytea) RETURNS bytea
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_kept bytea := '';
    v_start integer := 0; v_end integer; v_kind integer; v_size integer; v_shift integer;
BEGIN
    WHILE v_start < length(p_meta) LOOP
        v_kind := get_byte(p_meta, v_start);
        EXIT WHEN v_kind IN (5, 12, 13); -- These kinds follow all fields that are needed.
        v_end := v_start + 1; v_size := 0; v_shift := 0;
        LOOP
            v_size := v_size + ((get_byte(p_meta, v_end) & 127) << v_shift);
            v_end := v_end + 1; v_shift := v_shift + 7;
            EXIT WHEN get_byte(p_meta, v_end - 1) < 128;
        END LOOP;
        IF v_kind IN (1, 10, 11) THEN
            v_kept := v_kept || substr(p_meta, v_start + 1, v_end + v_size - v_start);
        END IF;
        v_start := v_end + v_size;
    END LOOP;
    RETURN substr(int4send(length(v_kept)), 3) || v_kept;
END $$;

-- quick_head_meta_v1 is like head_meta_v1, but the planner inlines it. Most messages need at most
-- their first field, because the bytes with which the other fields would begin do not occur.
CREATE OR REPLACE FUNCTION gopush.quick_head_meta_v1(meta bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE
RETURN CASE
    WHEN coalesce(length(meta), 0) = 0 THEN '\x0000'::bytea
    WHEN get_byte(meta, 0) IN (5, 12) THEN '\x0000'::bytea
    WHEN get_byte(meta, 1) < 128 AND position('\x0b08'::bytea IN meta) = 0
        AND (get_byte(meta, 0) = 10 OR position('\x0a'::bytea IN substr(meta, 3)) = 0)
    THEN int2send((get_byte(meta, 1) + 2)::smallint) || substr(meta, 1, get_byte(meta, 1) + 2)
    ELSE gopush.head_meta_v1(meta)
END;

-- read_heads_v1 returns one store.HeadPage for each query, in order. store.ParseHeads describes the
-- column "heads".
CREATE OR REPLACE FUNCTION gopush.read_heads_v1(
    p_keys bytea[], p_after bigint[], p_to bigint[], p_min bigint[], p_limits bigint[], p_now bigint
) RETURNS TABLE (heads bytea, after bigint, first bigint, last bigint, length bigint, added bigint,
                 since bigint, present boolean, is_stream boolean)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_id bigint;
BEGIN
    FOR q IN 1 .. cardinality(p_keys) LOOP
        SELECT i.id, i.first, i.last, i.length, i.added, i.since, i.present,
               CASE i.length WHEN 0 THEN false ELSE coalesce((
                   SELECT gopush.stream_kind_v1(m.meta) > 0 FROM gopush.messages m
                   WHERE m.key_id = i.id ORDER BY m.mid DESC LIMIT 1), false) END
        INTO STRICT v_id, first, last, length, added, since, present, is_stream
        FROM gopush.info_of_v1(p_keys[q], p_now) i;

        heads := NULL; after := p_after[q];
        IF length <= p_min[q] OR after < first THEN
            after := 0;
        ELSIF p_min[q] > 0 THEN
            after := least(after, coalesce((
                SELECT m.mid FROM gopush.messages m
                WHERE m.key_id = v_id AND m.mid BETWEEN read_heads_v1.first AND p_to[q]
                ORDER BY m.mid DESC OFFSET p_min[q] LIMIT 1), 0));
        END IF;
        IF length > 0 AND last > after AND NOT is_stream THEN
            -- Stopping at the first message skips deleted rows that are not vacuumed yet.
            SELECT string_agg(int8send(m.mid) || int8send(m.expires) || int4send(m.size)
                              || gopush.quick_head_meta_v1(m.meta), ''),
                   CASE count(*) WHEN p_limits[q] THEN min(m.mid) - 1 ELSE after END
            INTO heads, after
            FROM (
                SELECT m.mid, m.expires, m.size, m.meta FROM gopush.messages m
                WHERE m.key_id = v_id
                    AND m.mid BETWEEN greatest(after + 1, read_heads_v1.first) AND p_to[q]
                ORDER BY m.mid DESC LIMIT p_limits[q]
            ) m;
        END IF;
        RETURN NEXT;
    END LOOP;
END $$;

-- get_messages_v1 returns unexpired messages by their IDs. p_mids has the IDs of all queries, and
-- p_counts says how many belong to each. Each row has the number of its query, from 1.
CREATE OR REPLACE FUNCTION gopush.get_messages_v1(
    p_keys bytea[], p_counts integer[], p_mids bigint[], p_now bigint
) RETURNS TABLE (query integer, mid bigint, prev bigint, expires bigint, gid bigint, form smallint,
                 payload bytea, meta bytea)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_done integer := 0;
BEGIN
    FOR q IN 1 .. cardinality(p_keys) LOOP
        RETURN QUERY
        SELECT q, m.*
        FROM unnest(p_mids[v_done + 1 : v_done + p_counts[q]]) wanted (mid), LATERAL (
            SELECT m.mid, m.prev, m.expires, m.gid, m.form, m.payload, m.meta FROM gopush.messages m
            WHERE m.key_id = (SELECT k.id FROM gopush.keys k WHERE k.key = p_keys[q])
                AND m.mid = wanted.mid
            OFFSET 0
        ) m
        WHERE m.expires > p_now;
        v_done := v_done + p_counts[q];
    END LOOP;
END $$;

-- read_marks_v1 returns the store.MarkList of each query. Each row has the number of its query,
-- from 1. The column "part" says what a row is: a position ('p'), a mark that is not plain ('m'),
-- an extra item ('x'), or the summary ('s'), whose value has the plain marks and whose version is
-- the number of marks. The three arrays p_extra_* have one element for each extra item.
CREATE OR REPLACE FUNCTION gopush.read_marks_v1(
    p_mark_sets bytea[], p_position_sets bytea[], p_prefixes bytea[], p_fresh bigint[],
    p_only bytea[], p_extra_queries integer[], p_extra_sets bytea[], p_extra_names bytea[],
    p_now bigint
) RETURNS TABLE (name bytea, version bigint, value bytea, expires bigint, query integer, part text)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_prefix bytea; v_length integer; v_low bytea; v_high bytea; v_only bytea; v_fresh bigint;
    v_name bytea; v_others tid[];
BEGIN
    FOR q IN 1 .. cardinality(p_prefixes) LOOP
        v_prefix := p_prefixes[q]; v_length := length(v_prefix);
        v_low := gopush.name_head_v1(v_prefix);
        v_high := gopush.name_head_v1(v_prefix || '\xff'::bytea);
        v_only := nullif(p_only[q], ''); v_fresh := p_fresh[q];

        IF v_only IS NULL THEN
            SELECT count(*), string_agg(i.suffix, '') FILTER (WHERE i.is_plain),
                   array_agg(i.ctid) FILTER (WHERE NOT i.is_plain)
            INTO version, value, v_others
            FROM (
                SELECT i.ctid, substr(i.head || i.tail, v_length + 1) AS suffix,
                       i.value >= '\x0000000000000001' AND i.value < '\x0000000000000002'
                       AND (i.expires >= v_fresh OR int8send(i.expires) >= substr(i.value, 9))
                       AS is_plain
                FROM gopush.items i
                WHERE i.set_name = p_mark_sets[q] AND i.head BETWEEN v_low AND v_high
                    AND (v_length <= 1024 OR substr(i.head || i.tail, 1, v_length) = v_prefix)
                    AND i.expires > p_now
                OFFSET 0
            ) i;
        ELSE
            SELECT count(*), NULL, NULL INTO version, value, v_others FROM gopush.items i
            WHERE i.set_name = p_mark_sets[q] AND i.head BETWEEN v_low AND v_high;
            FOR v_start IN 1 .. length(v_only) BY 9 LOOP
                v_name := v_prefix || substr(v_only, v_start, 9);
                RETURN QUERY
                SELECT v_name, i.version, i.value, i.expires, q, 'm' FROM gopush.items i
                WHERE i.set_name = p_mark_sets[q] AND i.head = gopush.name_head_v1(v_name)
                    AND i.tail_hash = gopush.name_tail_hash_v1(v_name) AND i.expires > p_now;
            END LOOP;
        END IF;
        expires := 0; query := q; part := 's';
        RETURN NEXT;

        IF v_others IS NOT NULL THEN
            RETURN QUERY
            SELECT i.head || i.tail, i.version, i.value, i.expires, q, 'm'
            FROM gopush.items i WHERE i.ctid = ANY (v_others);
        END IF;
        RETURN QUERY
        SELECT i.head || i.tail, i.version, i.value, i.expires, q, 'p'
        FROM gopush.items i
        WHERE i.set_name = p_position_sets[q] AND i.head BETWEEN v_low AND v_high
            AND substr(i.head || i.tail, 1, v_length) = v_prefix AND i.expires > p_now;
    END LOOP;

    IF cardinality(p_extra_names) > 0 THEN
        RETURN QUERY
        SELECT u.name, i.version, i.value, i.expires, u.query, 'x'
        FROM unnest(p_extra_queries, p_extra_sets, p_extra_names) u (query, set_name, name),
        LATERAL (
            SELECT * FROM gopush.items i
            WHERE i.set_name = u.set_name AND i.head = gopush.name_head_v1(u.name)
                AND i.tail_hash = gopush.name_tail_hash_v1(u.name)
            LIMIT 1 -- keeps the planner from reading the whole set
        ) i
        WHERE i.expires > p_now;
    END IF;
END $$;
