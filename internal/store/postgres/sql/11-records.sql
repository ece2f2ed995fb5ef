-- A function caches its query plans for the life of a connection, and may create them while the
-- tables are empty. So the functions that nodes call disable the plan types that suit only small
-- tables. For the same reason, they join through LATERAL subqueries with OFFSET 0, which the
-- planner cannot reorder, and they change rows by their ctid.

-- The view records has the current record of each key in the table keys. Always select from it by
-- key. To read a record under a lock, lock the key's row in one statement and read the view in the
-- next. A single statement takes its snapshot before it waits for the lock, so it would not see the
-- append that held the lock.
CREATE VIEW gopush.records AS
SELECT k.key, k.id, k.ctid AS key_row, k.since, k.sweep_at,
       k.owner, k.epoch, k.generation, k.claimed,
       coalesce(m.mid, k.last) AS last,
       coalesce(m.added, k.added) AS added,
       coalesce(m.first, k.first) AS first,
       coalesce(m.length, k.length) AS length,
       greatest(m.used, k.used) AS used,
       coalesce(m.latest, k.latest) AS latest,
       k.present OR m.mid IS NOT NULL AS present,
       m.ctid AS message_row -- the message that carries the record, if any
FROM gopush.keys k
LEFT JOIN LATERAL (
    SELECT m.ctid, m.mid, m.added, m.first, m.length, m.used,
           coalesce(m.latest, m.expires) AS latest
    FROM gopush.messages m
    WHERE m.key_id = k.id AND m.mid > k.last
    ORDER BY m.mid DESC LIMIT 1
) m ON true;

-- unknown_since_v1 returns Info.Since for a key without a record. The last argument of greatest is
-- the time 30 days ago, converted to a message ID as by message.IDAt.
CREATE FUNCTION gopush.unknown_since_v1(created bigint, dropped bigint, now bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE
RETURN greatest(created, dropped, (now - 30 * 86400000::bigint) * 10000);

-- last_after_loss_v1 returns Info.Last for a record, given that messages up to the ID "lost" may
-- have been lost. The next message then names that ID as its prev, so subscribers notice the gap.
CREATE FUNCTION gopush.last_after_loss_v1(last bigint, since bigint, lost bigint) RETURNS bigint
LANGUAGE sql IMMUTABLE
RETURN CASE WHEN last >= since THEN greatest(last, lost) ELSE last END; -- null without a record

-- info_of_v1 returns one row with the store.Info of a key, even of an unknown one.
CREATE FUNCTION gopush.info_of_v1(p_key bytea, p_now bigint)
RETURNS TABLE (id bigint, first bigint, last bigint, length bigint, added bigint, since bigint,
               present boolean)
LANGUAGE sql STABLE AS $$
    SELECT r.id, coalesce(r.first, 0),
           coalesce(gopush.last_after_loss_v1(r.last, r.since, s.lost), 0),
           coalesce(r.length, 0), coalesce(r.added, 0),
           greatest(coalesce(r.since, gopush.unknown_since_v1(s.created, s.dropped, p_now)), s.lost),
           coalesce(r.present, false)
    FROM (SELECT * FROM gopush.meta WHERE one) s
    LEFT JOIN (SELECT * FROM gopush.records WHERE key = p_key OFFSET 0) r ON true
    OFFSET 0
$$;

-- lock_keys_v1 locks the rows of the given keys, which must be distinct, until the transaction
-- ends. It creates the missing rows, but a new row does not make its key exist: the column
-- "present" stays false. The first sweep of a new row is due at the key's element of p_sweep_at, or
-- in a week if that is earlier or the element is null.
--
-- Functions that wait for the locks of several keys take them in the order of the keys, here or in
-- use_groups_v1, so they cannot deadlock. The caller must use the isolation level READ COMMITTED.
-- Otherwise its later statements would not see what the previous holder of a lock wrote.
CREATE FUNCTION gopush.lock_keys_v1(p_keys bytea[], p_now bigint, p_sweep_at bigint[] DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- The update changes no row, but locks each row that it conflicts with.
    INSERT INTO gopush.keys (key, since, sweep_at)
    SELECT k.key,
           (SELECT gopush.unknown_since_v1(created, dropped, p_now) FROM gopush.meta WHERE one),
           least(k.sweep_at, p_now + 7 * 86400000)
    FROM unnest(p_keys, p_sweep_at) k(key, sweep_at)
    ORDER BY k.key
    ON CONFLICT (key) DO UPDATE SET used = 0 WHERE false;
END $$;

-- list_keys_v1 returns the first p_limit rows with p_from <= key < p_to, and whether their keys
-- exist.
CREATE FUNCTION gopush.list_keys_v1(p_from bytea, p_to bytea, p_limit bigint)
RETURNS TABLE (key bytea, present boolean)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT r.key, r.present FROM gopush.records r
    WHERE r.key >= p_from AND r.key < p_to
    ORDER BY r.key LIMIT p_limit;
END $$;

-- count_keys_v1 returns how many keys exist. It reads the rows of all keys.
CREATE FUNCTION gopush.count_keys_v1() RETURNS bigint
LANGUAGE plpgsql STABLE SET jit = off AS $$
BEGIN
    -- Deleting a key removes all its messages, so a key with a message exists.
    RETURN (
        SELECT count(*) FROM gopush.keys k
        WHERE k.present OR (
            SELECT true FROM gopush.messages m WHERE m.key_id = k.id AND m.mid > k.last
            ORDER BY m.mid DESC LIMIT 1));
END $$;
