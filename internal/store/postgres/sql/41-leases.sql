-- The table leases has a row for each process that is registered with cluster.registry = store.
--
-- A renewal replaces the row, and old row versions stay while another transaction is open. The only
-- index therefore begins with the expiry, and the frequent statements ask only for unexpired rows.
-- They never visit versions older than the session timeout, however many have piled up.
CREATE TABLE gopush.leases (
    expires timestamptz NOT NULL,
    id      text NOT NULL,
    seq     bigint NOT NULL, -- higher for a lease that began later
    data    text NOT NULL,
    PRIMARY KEY (expires, id)
);

-- The table cluster_secret has at most one row. Its secret is used if cluster.secret is not set.
CREATE TABLE gopush.cluster_secret (
    one    boolean PRIMARY KEY DEFAULT true CHECK (one),
    secret text COLLATE "C" NOT NULL
);

-- renew_lease_v1 begins or renews a lease. If a delayed call overlaps with a later one, the lease
-- may have two rows until its next renewal.
CREATE FUNCTION gopush.renew_lease_v1(p_id text, p_data text, p_ttl_ms bigint) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_now timestamptz := clock_timestamp();
    v_seq bigint;
BEGIN
    WITH old AS (DELETE FROM gopush.leases WHERE expires > v_now AND id = p_id RETURNING seq)
    SELECT min(seq) INTO v_seq FROM old;

    IF v_seq IS NULL THEN
        DELETE FROM gopush.leases WHERE expires <= v_now;
        SELECT coalesce(max(seq), 0) + 1 INTO v_seq FROM gopush.leases WHERE expires > v_now;
    END IF;
    INSERT INTO gopush.leases VALUES (v_now + p_ttl_ms * interval '1 millisecond', p_id, v_seq, p_data);
END $$;

-- roster_v1 returns the secret, and the IDs and data of the unexpired leases in the order in which
-- they began.
CREATE FUNCTION gopush.roster_v1(OUT o_secret text, OUT o_ids text[], OUT o_data text[])
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_now timestamptz := clock_timestamp();
BEGIN
    IF current_setting('transaction_read_only')::boolean THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'nodes cannot register in a read-only database';
    END IF;
    o_secret := coalesce((SELECT secret FROM gopush.cluster_secret WHERE one), '');
    SELECT array_agg(id ORDER BY seq, id), array_agg(data ORDER BY seq, id) INTO o_ids, o_data
    FROM (SELECT DISTINCT ON (id) * FROM gopush.leases WHERE expires > v_now ORDER BY id, seq) live;
END $$;
