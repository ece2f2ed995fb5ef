-- The functions in this file queue rows with options for which the table has no columns. The column
-- "tags" then holds an array with one object of options. The function push accepts no such tags.
-- A priority is in a second object.
--
-- The functions with a priority are overloads, because grants name the released signatures. Their
-- key has the following type, and PostgreSQL prefers text to it. So a call without a priority is
-- not ambiguous, and reaches the released function.
DO $$
BEGIN
    CREATE DOMAIN gopush.key AS text;
EXCEPTION WHEN duplicate_object THEN
END
$$;

-- outbox_options_v1 checks a priority, and returns the array for the column "tags".
CREATE OR REPLACE FUNCTION gopush.outbox_options_v1(options jsonb, priority text)
RETURNS jsonb LANGUAGE plpgsql AS $$
BEGIN
    IF priority IS NULL THEN
        RETURN jsonb_build_array(options);
    END IF;
    IF priority NOT IN ('high', 'low') THEN
        RAISE invalid_parameter_value USING MESSAGE =
            'gopush: priority must be ''high'', ''low'' or NULL';
    END IF;
    RETURN jsonb_build_array(options, jsonb_build_object('priority', priority));
END
$$;

CREATE OR REPLACE FUNCTION gopush.push(
    key gopush.key, payload bytea,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL,
    priority text DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.outbox_check_options_v1(expire, wake_after, tags);
    IF priority IS NOT NULL THEN
        tags := gopush.outbox_options_v1(jsonb_build_object('tags', tags), priority);
    END IF;
    PERFORM gopush.outbox_insert_v1(key, payload, expire, wake_after, tags);
END
$$;

-- outbox_check_name_v1 raises an error unless name can name a message or a scheduled push.
CREATE OR REPLACE FUNCTION gopush.outbox_check_name_v1(name text)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF name IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'gopush: the name is NULL';
    END IF;
    IF length(convert_to(name, 'UTF8')) NOT BETWEEN 1 AND 255
        OR encode(convert_to(name, 'UTF8'), 'hex') ~ '^(?:..)*(?:[01]|7f|c2[89])' THEN
        RAISE invalid_parameter_value USING MESSAGE =
            'gopush: a name must have 1 to 255 bytes, without control characters';
    END IF;
END
$$;

-- outbox_insert_stored_v1 checks and queues a message that replaces others or is scheduled.
CREATE OR REPLACE FUNCTION gopush.outbox_insert_stored_v1(
    key text, payload bytea, expire interval, wake_after interval, tags jsonb, phone jsonb,
    options jsonb
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    problem text := CASE
        WHEN expire = '0' THEN 'the message must be stored, so expire must be above 0'
        WHEN jsonb_typeof(phone) <> 'object' THEN 'phone must be a JSON object'
        WHEN phone - ARRAY['apns', 'fcm', 'expo'] <> '{}'
            OR phone @? 'strict $.* ? (@.type() != "object" && @.type() != "null")' THEN
            'phone may have only the objects apns, fcm and expo'
        WHEN length(convert_to(phone::text, 'UTF8')) > 2048 THEN 'phone may have up to 2048 bytes'
    END;
BEGIN
    IF problem IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'gopush: ' || problem;
    END IF;
    PERFORM gopush.outbox_check_options_v1(expire, wake_after, tags);
    PERFORM gopush.outbox_insert_v1(key, payload, expire, wake_after, gopush.outbox_options_v1(
        (options - 'priority') || jsonb_build_object('tags', tags, 'phone', phone),
        options ->> 'priority'));
END
$$;

-- replace is like push, but the message replaces the key's earlier messages of the same name.
CREATE OR REPLACE FUNCTION gopush.replace(
    key gopush.key, payload bytea, name text,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL,
    phone jsonb DEFAULT NULL, priority text DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.outbox_check_name_v1(name);
    PERFORM gopush.outbox_insert_stored_v1(key, payload, expire, wake_after, tags, phone,
        jsonb_build_object('replace', name, 'priority', priority));
END
$$;

-- schedule is like push, but the node keeps the push until the given time.
CREATE OR REPLACE FUNCTION gopush.schedule(
    key gopush.key, payload bytea, at timestamptz, name text DEFAULT NULL,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL,
    phone jsonb DEFAULT NULL, replace text DEFAULT NULL, priority text DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF at IS NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = 'gopush: the time is NULL';
    END IF;
    IF at NOT BETWEEN 'epoch' AND clock_timestamp() + 366 * interval '24 hours' THEN
        RAISE invalid_parameter_value USING MESSAGE =
            'gopush: the time must be from 1970 to 366 days ahead';
    END IF;
    IF length(payload) > 131072 THEN
        RAISE program_limit_exceeded USING MESSAGE = format(
            'gopush: the payload has %s bytes, and a scheduled one may have 131072', length(payload));
    END IF;
    PERFORM gopush.outbox_check_name_v1(n) FROM unnest(ARRAY[name, replace]) n WHERE n IS NOT NULL;
    PERFORM gopush.outbox_insert_stored_v1(key, payload, expire, wake_after, tags, phone,
        jsonb_build_object(
            'at', ceil(extract(epoch FROM at) * 1000)::bigint, 'schedule', name, 'replace', replace,
            'priority', priority));
END
$$;

-- These are the released signatures, which have no priority.
CREATE OR REPLACE FUNCTION gopush.replace(
    key text, payload bytea, name text,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL,
    phone jsonb DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.replace(key, payload, name, expire, wake_after, tags, phone, NULL);
END
$$;

CREATE OR REPLACE FUNCTION gopush.schedule(
    key text, payload bytea, at timestamptz, name text DEFAULT NULL,
    expire interval DEFAULT NULL, wake_after interval DEFAULT NULL, tags jsonb DEFAULT NULL,
    phone jsonb DEFAULT NULL, replace text DEFAULT NULL
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.schedule(key, payload, at, name, expire, wake_after, tags, phone, replace, NULL);
END
$$;

-- All these functions have overloads that convert the payload to UTF-8.
DO $$
DECLARE
    payload_type text;
BEGIN
    FOREACH payload_type IN ARRAY ARRAY['text', 'json', 'jsonb'] LOOP
        EXECUTE format($overloads$
            CREATE OR REPLACE FUNCTION gopush.replace(
                key text, payload %1$s, name text,
                expire interval DEFAULT NULL, wake_after interval DEFAULT NULL,
                tags jsonb DEFAULT NULL, phone jsonb DEFAULT NULL
            ) RETURNS void LANGUAGE sql
            RETURN gopush.replace(key, pg_catalog.convert_to(payload::text, 'UTF8'), name,
                expire, wake_after, tags, phone);

            CREATE OR REPLACE FUNCTION gopush.schedule(
                key text, payload %1$s, at timestamptz, name text DEFAULT NULL,
                expire interval DEFAULT NULL, wake_after interval DEFAULT NULL,
                tags jsonb DEFAULT NULL, phone jsonb DEFAULT NULL, replace text DEFAULT NULL
            ) RETURNS void LANGUAGE sql
            RETURN gopush.schedule(key, pg_catalog.convert_to(payload::text, 'UTF8'), at, name,
                expire, wake_after, tags, phone, replace);

            CREATE OR REPLACE FUNCTION gopush.push(
                key gopush.key, payload %1$s,
                expire interval DEFAULT NULL, wake_after interval DEFAULT NULL,
                tags jsonb DEFAULT NULL, priority text DEFAULT NULL
            ) RETURNS void LANGUAGE sql
            RETURN gopush.push(key, pg_catalog.convert_to(payload::text, 'UTF8'),
                expire, wake_after, tags, priority);

            CREATE OR REPLACE FUNCTION gopush.replace(
                key gopush.key, payload %1$s, name text,
                expire interval DEFAULT NULL, wake_after interval DEFAULT NULL,
                tags jsonb DEFAULT NULL, phone jsonb DEFAULT NULL, priority text DEFAULT NULL
            ) RETURNS void LANGUAGE sql
            RETURN gopush.replace(key, pg_catalog.convert_to(payload::text, 'UTF8'), name,
                expire, wake_after, tags, phone, priority);

            CREATE OR REPLACE FUNCTION gopush.schedule(
                key gopush.key, payload %1$s, at timestamptz, name text DEFAULT NULL,
                expire interval DEFAULT NULL, wake_after interval DEFAULT NULL,
                tags jsonb DEFAULT NULL, phone jsonb DEFAULT NULL, replace text DEFAULT NULL,
                priority text DEFAULT NULL
            ) RETURNS void LANGUAGE sql
            RETURN gopush.schedule(key, pg_catalog.convert_to(payload::text, 'UTF8'), at, name,
                expire, wake_after, tags, phone, replace, priority);
        $overloads$, payload_type);
    END LOOP;
END
$$;

-- cancel cancels the key's scheduled push of that name.
CREATE OR REPLACE FUNCTION gopush.cancel(key text, name text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.outbox_check_name_v1(name);
    PERFORM gopush.outbox_insert_v1(key, '', NULL, NULL,
        jsonb_build_array(jsonb_build_object('cancel', true, 'schedule', name)));
END
$$;

-- This overload cancels all scheduled pushes of the key. A default for the name would let a name
-- that is NULL by mistake do the same.
CREATE OR REPLACE FUNCTION gopush.cancel(key text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM gopush.outbox_insert_v1(key, '', NULL, NULL, '[{"cancel":true}]');
END
$$;
