-- The view records has the current record of each key that has a row. Always select from it by key.
-- To read a record under a lock, lock the row of the key in one statement and read the view in the
-- next. A single statement would miss the append that it has waited for.
CREATE VIEW gopush.records AS
SELECT k.key, k.id, k.since, k.sweep_at, k.owner, k.epoch, k.generation, k.claimed,
       coalesce(m.mid, k.last) AS last,
       coalesce(m.added, k.added) AS added,
       coalesce(m.first, k.first) AS first,
       coalesce(m.length, k.length) AS length,
       greatest(m.used, k.used) AS used,
       k.present OR m.mid IS NOT NULL AS present,
       coalesce(m.latest, k.latest) AS latest
FROM gopush.keys k
LEFT JOIN LATERAL (
    SELECT m.mid, m.added, m.first, m.length, m.used, coalesce(m.latest, m.expires) AS latest
    FROM gopush.messages m
    WHERE m.key_id = k.id AND m.mid > k.last
    ORDER BY m.mid DESC LIMIT 1
) m ON true;

-- lock_keys_v1 locks the rows of the given keys, which must be distinct, until the transaction ends.
-- It creates the missing rows, which the sweeper first looks at at the time p_sweep_at. A new row
-- is not yet a record: its key does not exist.
--
-- All functions that wait for the locks of several keys take them in the order of the keys, so they
-- cannot deadlock.
CREATE FUNCTION gopush.lock_keys_v1(p_keys bytea[], p_sweep_at bigint) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_since   bigint := (SELECT greatest(created, dropped) FROM gopush.meta);
    v_dropped bigint;
    v_created bytea[];
BEGIN
    -- At a higher level, later statements would not see what the previous holder of a lock wrote.
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'gopush needs the isolation level READ COMMITTED'
        USING HINT = 'Set default_transaction_isolation for the role of gopush.';
    END IF;

    -- The update changes no row, but locks each row that it conflicts with.
    WITH created AS (
        INSERT INTO gopush.keys (key, since, sweep_at)
        SELECT key, v_since, p_sweep_at FROM unnest(p_keys) key ORDER BY key
        ON CONFLICT (key) DO UPDATE SET used = 0 WHERE false
        RETURNING key
    )
    SELECT array_agg(key) INTO v_created FROM created;

    -- The sweeper may have dropped an earlier record of a new key in the meantime.
    IF v_created IS NOT NULL THEN
        SELECT dropped INTO v_dropped FROM gopush.meta;
        IF v_dropped > v_since THEN
            UPDATE gopush.keys SET since = v_dropped WHERE key = ANY (v_created);
        END IF;
    END IF;
END $$;
