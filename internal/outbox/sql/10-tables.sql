-- The messages that wait for a node. The function push inserts them, and the node deletes them.
CREATE TABLE gopush.outbox (
    -- With a larger cache, a later call of push in another session could get a lower ID.
    id         bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY,
    -- The top-level transaction that inserted the row, even after a savepoint.
    xid        xid8 NOT NULL DEFAULT pg_catalog.pg_current_xact_id(),
    -- The idempotency key. It is random, because a restored database uses an ID again.
    idem       uuid NOT NULL DEFAULT pg_catalog.gen_random_uuid(),
    created    timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    key        text NOT NULL,
    payload    bytea NOT NULL,
    expire     interval,
    wake_after interval,
    tags       jsonb
) WITH (
    autovacuum_vacuum_scale_factor = 0,
    autovacuum_vacuum_threshold = 10000,
    -- Truncating the file needs an exclusive lock, for which the app's transactions would wait.
    vacuum_truncate = false
);

CREATE INDEX outbox_xid ON gopush.outbox (xid);

-- The messages that a node has refused for good. The node deletes them after some days.
CREATE TABLE gopush.outbox_rejected (
    id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    rejected   timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    reason     text NOT NULL,
    created    timestamptz NOT NULL,
    key        text NOT NULL,
    payload    bytea NOT NULL,
    expire     interval,
    wake_after interval,
    tags       jsonb
);

CREATE INDEX outbox_rejected_time ON gopush.outbox_rejected (rejected);

-- The settings of the node that reads the outbox, which the function push checks. The table has one
-- row. It starts with the defaults of a node.
CREATE TABLE gopush.outbox_limits (
    one               boolean PRIMARY KEY DEFAULT true CHECK (one),
    max_key_bytes     integer NOT NULL DEFAULT 255,
    max_message_bytes integer NOT NULL DEFAULT 1048576,
    reserved_key      text NOT NULL DEFAULT ''
);

INSERT INTO gopush.outbox_limits DEFAULT VALUES;

-- The lease of the node that reads the outbox. The table has one row. It is not a part of
-- outbox_limits, because every call of push would have to skip the old versions of this row.
CREATE TABLE gopush.outbox_reader (
    one     boolean PRIMARY KEY DEFAULT true CHECK (one),
    store   text NOT NULL DEFAULT '', -- identifies the node's store; equal within a cluster
    node    text NOT NULL DEFAULT '',
    expires timestamptz NOT NULL DEFAULT '-infinity'
);

INSERT INTO gopush.outbox_reader DEFAULT VALUES;
