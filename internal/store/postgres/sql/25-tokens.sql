-- The table tokens has the hashes of the tokens with which subscribers may read a key.
CREATE TABLE gopush.tokens (
    lifetime bigint NOT NULL, -- in nanoseconds
    expires  bigint NOT NULL,
    key      bytea  NOT NULL,
    hash     bytea  NOT NULL,
    PRIMARY KEY (key, hash)
) WITH (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
CREATE INDEX tokens_expires ON gopush.tokens (expires);

CREATE FUNCTION gopush.get_token_v1(p_key bytea, p_hash bytea)
RETURNS TABLE (lifetime bigint, expires bigint)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT t.lifetime, t.expires FROM gopush.tokens t WHERE t.key = p_key AND t.hash = p_hash;
END $$;

CREATE FUNCTION gopush.has_tokens_v1(p_key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN EXISTS (SELECT FROM gopush.tokens WHERE key = p_key);
END $$;

-- renew_token_v1 extends a token to its lifetime after p_now, and reports whether it is stored.
CREATE FUNCTION gopush.renew_token_v1(p_key bytea, p_hash bytea, p_now bigint) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    UPDATE gopush.tokens SET expires = greatest(expires, p_now + lifetime / 1000000)
    WHERE key = p_key AND hash = p_hash;
    RETURN FOUND;
END $$;

-- delete_tokens_v1 removes the tokens of a key that have the given hashes, or all its tokens if
-- p_hashes is null. It goes in the order of the hashes, so concurrent calls cannot deadlock.
CREATE FUNCTION gopush.delete_tokens_v1(p_key bytea, p_hashes bytea[], OUT removed bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF p_hashes IS NULL THEN
        DELETE FROM gopush.tokens WHERE key = p_key;
    ELSE
        DELETE FROM gopush.tokens WHERE key = p_key AND hash = ANY (p_hashes);
    END IF;
    GET DIAGNOSTICS removed = ROW_COUNT;
END $$;

-- sweep_tokens_v1 removes at most p_limit tokens that expired from p_from to p_to, and returns
-- their number.
CREATE FUNCTION gopush.sweep_tokens_v1(p_from bigint, p_to bigint, p_limit bigint, OUT removed bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    DELETE FROM gopush.tokens WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM gopush.tokens WHERE expires BETWEEN p_from AND p_to
        ORDER BY expires LIMIT p_limit FOR UPDATE SKIP LOCKED
    ));
    GET DIAGNOSTICS removed = ROW_COUNT;
END $$;
