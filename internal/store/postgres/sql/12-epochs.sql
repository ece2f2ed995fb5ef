-- locked_out_by_v1 checks whether the given owner may claim a key or append to it, and returns 0 if
-- so. Otherwise it returns the epoch to report in a store.OwnedError. The first three parameters
-- describe the key's registered owner, and are null if there is none.
CREATE FUNCTION gopush.locked_out_by_v1(
    registered bytea, registered_epoch bigint, registered_generation bigint,
    owner bytea, epoch bigint, generation bigint, lost_epoch bigint
) RETURNS bigint
LANGUAGE sql IMMUTABLE
RETURN CASE
    WHEN epoch < greatest(registered_epoch, lost_epoch) THEN greatest(registered_epoch, lost_epoch)
    WHEN epoch = registered_epoch AND (owner <> registered OR generation < registered_generation)
        THEN epoch
    ELSE 0
END;

-- claim_keys_v1 registers the owners of distinct keys. For each key, in order, it returns the
-- result of locked_out_by_v1 and the key's store.Info.
CREATE FUNCTION gopush.claim_keys_v1(
    p_keys bytea[], p_owners bytea[], p_epochs bigint[], p_generations bigint[], p_now bigint
) RETURNS TABLE (locked_out_by bigint, first bigint, last bigint, length bigint, added bigint,
                 since bigint, present boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    PERFORM gopush.lock_keys_v1(p_keys, p_now);

    RETURN QUERY
    WITH claims AS (
        SELECT c.*, k.ctid AS key_row,
               gopush.locked_out_by_v1(k.owner, k.epoch, k.generation, c.owner, c.epoch,
                   c.generation, (SELECT lost_epoch FROM gopush.meta WHERE one)) AS locked_out_by,
               -- A claim is kept for a week, and is renewed after three days.
               (k.owner, k.epoch, k.generation) = (c.owner, c.epoch, c.generation)
                   AND k.claimed > p_now - 3 * 86400000 AS unchanged
        FROM unnest(p_keys, p_owners, p_epochs, p_generations)
                 WITH ORDINALITY c(key, owner, epoch, generation, n),
             LATERAL (SELECT ctid, * FROM gopush.keys WHERE key = c.key OFFSET 0) k
    ), registered AS (
        UPDATE gopush.keys k
        SET owner = c.owner, epoch = c.epoch, generation = c.generation, claimed = p_now
        FROM claims c
        WHERE k.ctid = c.key_row AND c.locked_out_by = 0 AND c.unchanged IS NOT TRUE
    )
    SELECT c.locked_out_by, i.first, i.last, i.length, i.added, i.since, i.present
    FROM claims c, gopush.info_of_v1(c.key, p_now) i
    ORDER BY c.n;
END $$;

-- set_limit_v1 raises the ID limit of a node.
CREATE FUNCTION gopush.set_limit_v1(p_node bytea, p_limit bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    c_hour CONSTANT bigint := 36000000000; -- in message IDs
BEGIN
    -- Nodes in containers often restart under new names. Only the highest limit matters, so the
    -- first call under a new name removes the limits that no node has raised for an hour.
    IF NOT EXISTS (SELECT FROM gopush.limits WHERE node = p_node) THEN
        DELETE FROM gopush.limits WHERE node IN (
            SELECT node FROM gopush.limits WHERE mid < p_limit - c_hour FOR UPDATE SKIP LOCKED
        );
    END IF;
    INSERT INTO gopush.limits AS l VALUES (p_node, p_limit)
    ON CONFLICT (node) DO UPDATE SET mid = excluded.mid WHERE l.mid < excluded.mid;
END $$;

-- begin_epoch_v1 implements store.Epochs.BeginEpoch.
CREATE FUNCTION gopush.begin_epoch_v1(p_known bigint, OUT number bigint, OUT bound bigint)
LANGUAGE plpgsql AS $$
BEGIN
    -- Taking the lock waits for concurrent calls of set_limit_in_v1. Their limits become visible
    -- only to the next statement.
    PERFORM FROM gopush.meta FOR UPDATE;
    UPDATE gopush.meta
    SET epoch = greatest(epoch, p_known) + 1,
        lower_bound = greatest(lower_bound, (SELECT max(mid) FROM gopush.limits))
    RETURNING epoch, lower_bound INTO STRICT number, bound;
END $$;

-- set_limit_in_v1 implements store.Epochs.SetLimitIn.
CREATE FUNCTION gopush.set_limit_in_v1(
    p_epoch bigint, p_node bytea, p_limit bigint, OUT number bigint, OUT bound bigint
) LANGUAGE plpgsql AS $$
BEGIN
    -- The lock is exclusive because begin_epoch_v1 below may update the row. With a shared lock,
    -- two nodes that both find the stored epoch older than their own would deadlock.
    SELECT epoch, lower_bound INTO STRICT number, bound FROM gopush.meta FOR UPDATE;
    IF number <= p_epoch THEN
        PERFORM gopush.set_limit_v1(p_node, p_limit);
    END IF;
    IF number < p_epoch THEN
        SELECT * INTO number, bound FROM gopush.begin_epoch_v1(p_epoch);
    END IF;
END $$;
