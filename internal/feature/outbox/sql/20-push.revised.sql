-- outbox_check_options_v1 raises an error if the options of a message are invalid.
CREATE OR REPLACE FUNCTION gopush.outbox_check_options_v1(
    expire interval, wake_after interval, tags jsonb
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    problem text;
    tag_bytes bigint;
BEGIN
    problem := CASE
        WHEN extract(epoch FROM expire) NOT BETWEEN 0 AND 4294967295 THEN
            'expire must be from 0 to 4294967295 seconds'
        WHEN extract(epoch FROM wake_after) NOT BETWEEN 0 AND 30 * 86400 THEN
            'wake_after must be from 0 to 30 days'
        WHEN wake_after > '0' AND expire <= wake_after THEN
            'expire must be longer than wake_after'
        WHEN jsonb_typeof(tags) <> 'object' THEN 'tags must be a JSON object'
        WHEN tags @? 'strict $.* ? (@.type() != "string")' THEN
            'the values of tags must be strings'
    END;
    IF problem IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'gopush: ' || problem;
    END IF;
    SELECT sum(length(convert_to(t.key || t.value, 'UTF8')) + 16) INTO tag_bytes
    FROM jsonb_each_text(tags) t;
    IF tag_bytes > 65536 THEN
        RAISE program_limit_exceeded USING MESSAGE = format(
            'gopush: the tags have %s bytes, and the limit is 65536', tag_bytes);
    END IF;
END
$$;

-- outbox_insert_v1 checks a key and a payload, and inserts their row.
CREATE OR REPLACE FUNCTION gopush.outbox_insert_v1(
    key text, payload bytea, expire interval, wake_after interval, tags jsonb
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    limits record;
    utf8 bytea;
    problem text;
BEGIN
    IF key IS NULL OR payload IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = format(
            'gopush: the %s is NULL', CASE WHEN key IS NULL THEN 'key' ELSE 'payload' END);
    END IF;
    utf8 := convert_to(key, 'UTF8');
    SELECT l.max_key_bytes, l.max_message_bytes, l.reserved_key INTO limits
    FROM gopush.outbox_limits l;

    -- The patterns match the bytes of UTF-8, so that the database's encoding does not matter.
    problem := CASE
        WHEN length(utf8) = 0 THEN 'it is empty'
        WHEN length(utf8) > limits.max_key_bytes THEN
            format('it has %s bytes, and max_key_bytes is %s', length(utf8), limits.max_key_bytes)
        WHEN encode(utf8, 'hex') ~ '^(?:..)*(?:[01]|7f|c2[89])' THEN 'it has a control character'
        WHEN substr(utf8, 1, 3) = decode('efbbbf', 'hex') THEN
            'it begins with a byte-order mark (U+FEFF)'
        WHEN key = limits.reserved_key THEN 'only nodes may push to it while events are on'
    END;
    IF problem IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format(
            'gopush: bad key %s: %s', to_json(left(key, 80)), problem);
    END IF;
    IF length(payload) > limits.max_message_bytes THEN
        RAISE program_limit_exceeded USING MESSAGE = format(
            'gopush: the payload for key %s has %s bytes, and max_message_bytes is %s',
            to_json(key), length(payload), limits.max_message_bytes);
    END IF;
    PERFORM gopush.raise_sequence_v1('gopush.outbox_id_seq');
    INSERT INTO gopush.outbox (key, payload, expire, wake_after, tags)
    VALUES (key, payload, expire, wake_after, tags);
END
$$;

-- push queues a message, which a node pushes if the calling transaction commits. Concurrent callers
-- never wait for each other. The function makes the same checks as the node, so that an invalid
-- message causes an error in the caller's transaction.
CREATE OR REPLACE FUNCTION gopush.push(
    key text, payload bytea,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF expire IS NOT NULL OR wake_after IS NOT NULL OR tags IS NOT NULL THEN
        PERFORM gopush.outbox_check_options_v1(expire, wake_after, tags);
    END IF;

    -- This is the fast path for keys of printable ASCII. A single statement checks and inserts the
    -- message, because PL/pgSQL prepares each separate expression again in every transaction.
    --
    -- The IDs must follow the clock. After a move to another server, a new row could otherwise get
    -- the ID of a waiting row or overtake it, before any node has noticed the move.
    INSERT INTO gopush.outbox (key, payload, expire, wake_after, tags)
    SELECT key, payload, expire, wake_after, tags FROM gopush.outbox_limits l
    WHERE key COLLATE "C" ~ '^[ -~]+$' AND octet_length(key) <= l.max_key_bytes
        AND key <> l.reserved_key AND length(payload) <= l.max_message_bytes
        AND pg_sequence_last_value('gopush.outbox_id_seq')
            > (date_part('epoch', clock_timestamp()) - 1) * 1000000;
    IF NOT FOUND THEN
        PERFORM gopush.outbox_insert_v1(key, payload, expire, wake_after, tags);
    END IF;
END
$$;

-- The other overloads of push convert the payload to UTF-8. PostgreSQL chooses the overload for
-- text if the payload is an untyped literal. It resolves the names in these function bodies when
-- the functions are created, so the caller's search_path has no effect on them.
CREATE OR REPLACE FUNCTION gopush.push(
    key text, payload text,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL
) RETURNS void LANGUAGE sql
RETURN gopush.push(key, pg_catalog.convert_to(payload, 'UTF8'), expire, wake_after, tags);

CREATE OR REPLACE FUNCTION gopush.push(
    key text, payload json,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL
) RETURNS void LANGUAGE sql
RETURN gopush.push(key, pg_catalog.convert_to(payload::text, 'UTF8'), expire, wake_after, tags);

CREATE OR REPLACE FUNCTION gopush.push(
    key text, payload jsonb,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL
) RETURNS void LANGUAGE sql
RETURN gopush.push(key, pg_catalog.convert_to(payload::text, 'UTF8'), expire, wake_after, tags);
