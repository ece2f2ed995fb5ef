-- Messages belong to their key by its ID, and pending entries belong to their group and consumer by
-- their IDs. Two keys with the same ID would share their messages.

-- raise_ids_v1 makes sure that new keys, groups and consumers get IDs that were never used, even if
-- the data was copied without its sequences.
CREATE OR REPLACE FUNCTION gopush.raise_ids_v1() RETURNS void LANGUAGE sql AS $$
    SELECT gopush.raise_sequence_v1('gopush.keys_id_seq'),
           gopush.raise_sequence_v1('gopush.groups_id_seq'),
           gopush.raise_sequence_v1('gopush.consumers_id_seq')
$$;

-- repair_ids gives new IDs to the keys and consumers that share one, as they can in data of 0.3.0.
-- Nothing shows to which of the keys a shared message was pushed, so the function removes those
-- messages and declares a loss. It reads two whole tables, but locks only the rows that it changes.
CREATE OR REPLACE FUNCTION gopush.repair_ids() RETURNS void
LANGUAGE plpgsql SET client_min_messages = warning SET jit = off AS $$
DECLARE
    v_ids bigint[]; v_keys bytea[]; v_groups bigint[]; v_consumers bytea[];
    v_removed bigint;
    v_now bigint;
BEGIN
    PERFORM gopush.raise_ids_v1();
    v_ids := ARRAY(SELECT id FROM gopush.keys GROUP BY id HAVING count(*) > 1);
    IF v_ids <> '{}' THEN
        v_keys := ARRAY(SELECT key FROM gopush.keys WHERE id IN (SELECT unnest(v_ids)));
    END IF;
    -- The consumer that was active last keeps the ID, and with it the pending entries.
    SELECT array_agg(group_id), array_agg(name_hash) INTO v_groups, v_consumers FROM (
        SELECT *, row_number() OVER (PARTITION BY group_id, id ORDER BY seen DESC) AS place
        FROM (SELECT group_id, id, seen, name_hash FROM gopush.consumers) c
    ) c WHERE place > 1;

    PERFORM FROM gopush.keys WHERE key = ANY (v_keys) ORDER BY key FOR UPDATE;
    UPDATE gopush.consumers SET id = DEFAULT
    WHERE (group_id, name_hash) IN (SELECT * FROM unnest(v_groups, v_consumers));
    IF v_keys IS NULL THEN
        RETURN;
    END IF;

    v_now := extract(epoch FROM clock_timestamp()) * 1000;
    UPDATE gopush.keys k
    SET id = DEFAULT, last = r.last, added = r.added, used = r.used, present = r.present,
        first = 0, length = 0, latest = 0, sweep_at = v_now
    FROM unnest(v_keys) u (key), LATERAL (SELECT * FROM gopush.records WHERE key = u.key OFFSET 0) r
    WHERE k.key = u.key;
    DELETE FROM gopush.messages WHERE key_id = ANY (v_ids);
    GET DIAGNOSTICS v_removed = ROW_COUNT;
    PERFORM gopush.record_loss_v1(v_now * 10000, 0, 'keys had the same ID, and their messages were removed');
    RAISE WARNING 'keys in postgres had the same ID, so their clients could read each other''s messages: those messages were removed'
    USING ERRCODE = '01GP0', DETAIL = format('%s messages of %s keys, among them %s',
        v_removed, cardinality(v_keys),
        (SELECT string_agg(to_json(encode(key, 'escape'))::text, ', ') FROM unnest(v_keys[:100]) key));
END $$;

SELECT gopush.repair_ids();

-- Building an index blocks pushes, so it is done here only for a small table. Otherwise, or if a
-- lock is not free, a node builds the index concurrently; see indexes.go.
DO $$
BEGIN
    IF to_regclass('gopush.keys_id') IS NULL AND pg_relation_size('gopush.keys') < 4000000 THEN
        CREATE UNIQUE INDEX keys_id ON gopush.keys (id);
    END IF;
    -- If the data may have been copied, the sessions of running nodes may have cached IDs that are
    -- in use. Altering the sequence discards them.
    IF (SELECT lost FROM gopush.meta) > 0 THEN
        ALTER SEQUENCE gopush.keys_id_seq CACHE 1000;
    END IF;
EXCEPTION WHEN lock_not_available OR deadlock_detected OR unique_violation THEN
    NULL;
END $$;
