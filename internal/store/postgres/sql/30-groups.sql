-- To avoid deadlocks, the functions for consumer groups lock keys first, then groups, then pending
-- entries, and each kind in ascending order. They return the outcome of a request as text: 'ok',
-- 'no key', 'no group', 'exists', 'too many', 'too large' or 'conflict'.

-- The table groups has the consumer groups, which work like those of Redis streams. The names of
-- groups and consumers may be too long for an index, so the indexes contain hashes of the names. A
-- transaction that changes a group or its consumers, or adds pending entries, locks the group's
-- row.
CREATE TABLE gopush.groups (
    id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    last        bigint NOT NULL,            -- the ID of the last delivered message
    read        bigint NOT NULL DEFAULT -1, -- the number of messages read, or -1 if unknown
    -- The group has at most this many pending entries. An acknowledgement does not lower the
    -- number, so that deliveries need not wait for its commit.
    max_pending bigint NOT NULL DEFAULT 0,
    key         bytea  NOT NULL REFERENCES gopush.keys (key) ON DELETE CASCADE,
    name_hash   bytea  NOT NULL,
    name        bytea  NOT NULL,
    UNIQUE (key, name_hash)
) WITH (fillfactor = 70, vacuum_truncate = false);

CREATE TABLE gopush.consumers (
    id        bigint GENERATED ALWAYS AS IDENTITY,
    group_id  bigint NOT NULL REFERENCES gopush.groups ON DELETE CASCADE,
    seen      bigint NOT NULL, -- the time of the last activity
    name_hash bytea  NOT NULL,
    name      bytea  NOT NULL,
    PRIMARY KEY (group_id, name_hash)
) WITH (fillfactor = 70, vacuum_truncate = false);

-- The table pending has the messages that were delivered but not acknowledged. A trigger takes the
-- place of a foreign key, whose check would read all versions of the group's row for each entry.
CREATE TABLE gopush.pending (
    group_id    bigint NOT NULL,
    mid         bigint NOT NULL,
    consumer_id bigint NOT NULL,
    delivered   bigint NOT NULL, -- the time of the last delivery
    deliveries  bigint NOT NULL,
    PRIMARY KEY (group_id, mid)
) WITH (
    autovacuum_vacuum_scale_factor = 0.05,
    autovacuum_vacuum_cost_limit = 1000,
    vacuum_truncate = false
);

CREATE FUNCTION gopush.drop_pending_v1() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    DELETE FROM gopush.pending WHERE group_id = OLD.id;
    RETURN NULL;
END $$;
CREATE TRIGGER drop_pending AFTER DELETE ON gopush.groups
FOR EACH ROW EXECUTE FUNCTION gopush.drop_pending_v1();

-- missing_group_v1 returns the outcome of a request for a group that does not exist.
CREATE FUNCTION gopush.missing_group_v1(p_key bytea) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM FROM gopush.records WHERE key = p_key AND present;
    RETURN CASE WHEN FOUND THEN 'no group' ELSE 'no key' END;
END $$;

-- use_groups_v1 records that the given groups are in use, so that the records of their keys are not
-- dropped. It locks and updates a key at most once an hour. That is often enough, because records
-- are kept for a day longer than store.Info promises.
CREATE FUNCTION gopush.use_groups_v1(p_keys bytea[], p_names bytea[], p_now bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_key  bytea;
    v_name bytea;
BEGIN
    FOR v_key, v_name IN SELECT * FROM unnest(p_keys, p_names) ORDER BY 1 LOOP
        UPDATE gopush.keys SET used = p_now
        WHERE key = v_key AND used < p_now - 3600000
            AND EXISTS (SELECT FROM gopush.groups WHERE key = v_key AND name_hash = sha256(v_name));
    END LOOP;
END $$;

-- create_group_v1 creates a group at the message ID p_last, or at the key's last ID if p_last is
-- -1. A p_max_groups of 0 means no limit.
CREATE FUNCTION gopush.create_group_v1(
    p_key bytea, p_name bytea, p_last bigint, p_create_key boolean, p_max_groups bigint,
    p_now bigint
) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_record record;
BEGIN
    IF p_create_key THEN
        PERFORM gopush.lock_keys_v1(ARRAY[p_key], p_now);
    ELSE
        PERFORM FROM gopush.keys WHERE key = p_key FOR NO KEY UPDATE;
        IF NOT FOUND THEN
            RETURN 'no key';
        END IF;
    END IF;
    SELECT * INTO v_record FROM gopush.info_of_v1(p_key, p_now);
    IF NOT (v_record.present OR p_create_key) THEN
        RETURN 'no key';
    ELSIF EXISTS (SELECT FROM gopush.groups WHERE key = p_key AND name_hash = sha256(p_name)) THEN
        RETURN 'exists';
    ELSIF p_max_groups > 0
        AND (SELECT count(*) FROM gopush.groups WHERE key = p_key) >= p_max_groups
    THEN
        RETURN 'too many';
    END IF;
    UPDATE gopush.keys SET present = true, used = greatest(used, p_now) WHERE key = p_key;
    INSERT INTO gopush.groups (key, name_hash, name, last)
    VALUES (p_key, sha256(p_name), p_name, coalesce(nullif(p_last, -1), v_record.last));
    RETURN 'ok';
END $$;

-- set_group_v1 moves a group to the message ID p_last, or to the key's last ID if p_last is -1.
CREATE FUNCTION gopush.set_group_v1(p_key bytea, p_name bytea, p_last bigint, p_now bigint)
RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_id bigint;
BEGIN
    PERFORM gopush.use_groups_v1(ARRAY[p_key], ARRAY[p_name], p_now);
    SELECT id INTO v_id FROM gopush.groups WHERE key = p_key AND name_hash = sha256(p_name)
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN gopush.missing_group_v1(p_key);
    END IF;
    UPDATE gopush.groups
    SET read = -1,
        last = coalesce(nullif(p_last, -1), (SELECT r.last FROM gopush.info_of_v1(p_key, p_now) r))
    WHERE id = v_id;
    RETURN 'ok';
END $$;

CREATE FUNCTION gopush.destroy_group_v1(p_key bytea, p_name bytea) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    DELETE FROM gopush.groups WHERE key = p_key AND name_hash = sha256(p_name);
    RETURN CASE WHEN FOUND THEN 'ok' ELSE gopush.missing_group_v1(p_key) END;
END $$;

-- drop_groups_v1 removes all groups of the given keys, which the caller has locked.
CREATE FUNCTION gopush.drop_groups_v1(p_keys bytea[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    DELETE FROM gopush.groups WHERE id = ANY (ARRAY(
        SELECT id FROM gopush.groups WHERE key = ANY (p_keys) ORDER BY key, id FOR UPDATE
    ));
END $$;

-- list_groups_v1 returns the groups of a key, ordered by name. It returns one row without a name
-- if the key has no groups, and no row if the key does not exist.
CREATE FUNCTION gopush.list_groups_v1(p_key bytea, p_now bigint)
RETURNS TABLE (name bytea, last bigint, read bigint, lag bigint, consumers bigint, pending bigint)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT g.name, coalesce(g.last, 0), coalesce(g.read, 0),
           (SELECT count(*) FROM gopush.messages m
            WHERE m.key_id = r.id AND m.mid > g.last AND m.expires > p_now),
           (SELECT count(*) FROM gopush.consumers c WHERE c.group_id = g.id),
           (SELECT count(*) FROM gopush.pending p WHERE p.group_id = g.id)
    FROM gopush.records r LEFT JOIN gopush.groups g ON g.key = r.key
    WHERE r.key = p_key AND r.present
    ORDER BY g.name;
END $$;

-- has_room_v1 reports whether the consumer already belongs to the group, or can be added without
-- exceeding p_max_consumers.
CREATE FUNCTION gopush.has_room_v1(p_group bigint, p_consumer bytea, p_max_consumers bigint)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN p_max_consumers <= 0
        OR EXISTS (
            SELECT FROM gopush.consumers WHERE group_id = p_group AND name_hash = sha256(p_consumer))
        OR (SELECT count(*) FROM gopush.consumers WHERE group_id = p_group) < p_max_consumers;
END $$;

-- touch_consumer_v1 records the activity of a consumer, which it creates if necessary, and returns
-- the consumer's ID. The caller has locked the group.
CREATE FUNCTION gopush.touch_consumer_v1(
    p_group bigint, p_consumer bytea, p_seen bigint, OUT consumer_id bigint
)
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE gopush.consumers SET seen = p_seen
    WHERE group_id = p_group AND name_hash = sha256(p_consumer)
    RETURNING id INTO consumer_id;
    IF NOT FOUND THEN
        INSERT INTO gopush.consumers (group_id, name_hash, name, seen)
        VALUES (p_group, sha256(p_consumer), p_consumer, p_seen)
        RETURNING id INTO consumer_id;
    END IF;
END $$;
