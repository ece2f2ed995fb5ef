-- The table items has the small named values that other features store (store.Items). Each item
-- belongs to a named set. An item's name may be too long for an index, so it is split: head has its
-- first 1024 bytes, and tail has the rest. Ordering by head and tail is the same as ordering by
-- name. The primary key contains a hash of the tail instead of the tail.
CREATE TABLE gopush.items (
    version   bigint NOT NULL,
    expires   bigint NOT NULL, -- 253402300799999 means never
    creator   xid8   NOT NULL DEFAULT pg_current_xact_id(), -- the transaction that made the row
    set_name  bytea  NOT NULL,
    head      bytea  NOT NULL,
    tail_hash bytea  NOT NULL,
    tail      bytea  NOT NULL,
    value     bytea  NOT NULL,
    PRIMARY KEY (set_name, head, tail_hash)
) WITH (
    fillfactor = 90,
    -- Some sets are queues, whose deleted rows must be removed however large the other sets are.
    autovacuum_vacuum_scale_factor = 0.01,
    autovacuum_vacuum_cost_limit = 1000,
    vacuum_truncate = false
);
CREATE INDEX items_expires ON gopush.items (expires) WHERE expires < 253402300799999;
-- The condition is always true. It keeps the planner from using this index to look for a name.
CREATE INDEX items_creator ON gopush.items (set_name, creator) WHERE length(set_name) > 0;

-- The next three functions return the parts of a name. The planner inlines them.
CREATE FUNCTION gopush.name_head_v1(p_name bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$ SELECT substr(p_name, 1, 1024) $$;

CREATE FUNCTION gopush.name_tail_v1(p_name bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$ SELECT substr(p_name, 1025) $$;

CREATE FUNCTION gopush.name_tail_hash_v1(p_name bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN length(p_name) > 1024 THEN sha256(substr(p_name, 1025)) ELSE ''::bytea END
$$;

-- write_items_v1 stores each item, or deletes it if its value is null, unless the stored item has a
-- higher version. It applies the writes of one item in the given order. It locks the items in the
-- order of their names, so concurrent calls cannot deadlock.
CREATE FUNCTION gopush.write_items_v1(
    p_sets bytea[], p_names bytea[], p_versions bigint[], p_values bytea[], p_expiries bigint[],
    p_now bigint
) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    w record;
BEGIN
    FOR w IN
        SELECT u.set_name, gopush.name_head_v1(u.name) AS head, gopush.name_tail_v1(u.name) AS tail,
               gopush.name_tail_hash_v1(u.name) AS tail_hash, u.version, u.value, u.expires
        FROM unnest(p_sets, p_names, p_versions, p_values, p_expiries)
            WITH ORDINALITY u (set_name, name, version, value, expires, n)
        ORDER BY u.set_name, u.name, u.n
    LOOP
        IF w.value IS NULL THEN
            DELETE FROM gopush.items i
            WHERE i.set_name = w.set_name AND i.head = w.head AND i.tail_hash = w.tail_hash
                AND i.version <= w.version;
        ELSE
            INSERT INTO gopush.items AS i (set_name, head, tail_hash, tail, version, value, expires)
            VALUES (w.set_name, w.head, w.tail_hash, w.tail, w.version, w.value, w.expires)
            ON CONFLICT (set_name, head, tail_hash) DO UPDATE
            SET version = excluded.version, value = excluded.value, expires = excluded.expires
            WHERE i.version <= excluded.version OR i.expires <= p_now;
        END IF;
    END LOOP;
END $$;

-- create_item_v1 stores an item if it is absent, and returns the item that is stored afterwards.
CREATE FUNCTION gopush.create_item_v1(
    p_set bytea, p_name bytea, INOUT p_version bigint, INOUT p_value bytea, INOUT p_expires bigint,
    p_now bigint, OUT created boolean
)
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    -- The INSERT locks a conflicting row even if it does not update it, so the row still exists for
    -- the SELECT below.
    INSERT INTO gopush.items AS i (set_name, head, tail_hash, tail, version, value, expires)
    VALUES (p_set, gopush.name_head_v1(p_name), gopush.name_tail_hash_v1(p_name),
            gopush.name_tail_v1(p_name), p_version, p_value, p_expires)
    ON CONFLICT (set_name, head, tail_hash) DO UPDATE
    SET version = excluded.version, value = excluded.value, expires = excluded.expires
    WHERE i.expires <= p_now;
    created := FOUND;
    IF NOT created THEN
        SELECT i.version, i.value, i.expires INTO p_version, p_value, p_expires
        FROM gopush.items i
        WHERE i.set_name = p_set AND i.head = gopush.name_head_v1(p_name)
            AND i.tail_hash = gopush.name_tail_hash_v1(p_name);
    END IF;
END $$;

-- sweep_items_v1 removes at most p_limit items that expired from p_from to p_now, and returns their
-- number.
CREATE FUNCTION gopush.sweep_items_v1(p_from bigint, p_now bigint, p_limit bigint, OUT removed bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    DELETE FROM gopush.items WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM gopush.items
        WHERE expires BETWEEN p_from AND p_now AND expires < 253402300799999
        ORDER BY expires LIMIT p_limit FOR UPDATE SKIP LOCKED
    ));
    GET DIAGNOSTICS removed = ROW_COUNT;
END $$;
