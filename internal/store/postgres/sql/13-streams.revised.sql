-- A key is a stream if its newest message has the mark of a stream, which is the first field of the
-- column meta (see message.Meta). So streams need no column of their own.

-- stream_kind_v1 returns the message.StreamKind in an encoded message.Meta, which may be null.
CREATE OR REPLACE FUNCTION gopush.stream_kind_v1(meta bytea) RETURNS integer
LANGUAGE sql IMMUTABLE
RETURN CASE WHEN substr(meta, 1, 1) = '\x08' THEN get_byte(meta, 2) ELSE 0 END;

-- is_stream_v1 returns Info.IsStream of a key.
CREATE OR REPLACE FUNCTION gopush.is_stream_v1(p_key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN coalesce((
        SELECT gopush.stream_kind_v1(m.meta) > 0 FROM gopush.messages m
        WHERE m.key_id = (SELECT k.id FROM gopush.keys k WHERE k.key = p_key)
        ORDER BY m.mid DESC LIMIT 1), false);
END $$;

-- lock_stream_v1 locks the row of a key, if there is one, and reports whether the key is a stream.
CREATE OR REPLACE FUNCTION gopush.lock_stream_v1(p_key bytea, p_now bigint) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM gopush.lock_known_keys_v1(ARRAY[p_key], p_now);
    RETURN gopush.is_stream_v1(p_key);
END $$;

-- info_v2 returns the store.Info of each key, in order.
CREATE OR REPLACE FUNCTION gopush.info_v2(p_keys bytea[], p_now bigint)
RETURNS TABLE (first bigint, last bigint, length bigint, added bigint, since bigint,
               present boolean, is_stream boolean)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT i.first, i.last, i.length, i.added, i.since, i.present,
           CASE i.length WHEN 0 THEN false ELSE coalesce((
               SELECT gopush.stream_kind_v1(m.meta) > 0 FROM gopush.messages m
               WHERE m.key_id = i.id ORDER BY m.mid DESC LIMIT 1), false) END
    FROM unnest(p_keys) WITH ORDINALITY k(key, n), gopush.info_of_v1(k.key, p_now) i
    ORDER BY k.n;
END $$;

-- claim_keys_v2 is claim_keys_v1 with the column is_stream.
CREATE OR REPLACE FUNCTION gopush.claim_keys_v2(
    p_keys bytea[], p_owners bytea[], p_epochs bigint[], p_generations bigint[], p_now bigint
) RETURNS TABLE (locked_out_by bigint, first bigint, last bigint, length bigint, added bigint,
                 since bigint, present boolean, is_stream boolean)
LANGUAGE plpgsql AS $$
BEGIN
    -- The column is_stream is read with a snapshot from before the locks. That is enough for its only
    -- use, which is to refuse unstored messages.
    RETURN QUERY
    SELECT c.locked_out_by, c.first, c.last, c.length, c.added, c.since, c.present,
           CASE c.length WHEN 0 THEN false ELSE gopush.is_stream_v1(p_keys[c.ordinality]) END
    FROM gopush.claim_keys_v1(p_keys, p_owners, p_epochs, p_generations, p_now) WITH ORDINALITY c
    ORDER BY c.ordinality;
END $$;
