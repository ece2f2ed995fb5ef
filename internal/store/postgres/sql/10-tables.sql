-- Unless a comment says otherwise, times are Unix milliseconds by the clock of the node, which
-- passes them as parameters. Message IDs are called mid. They are derived from the Unix time in
-- units of 100 ns, so a time can be expressed as a message ID.
--
-- A key is the name that clients subscribe to. Its record is its summary (store.Info in the Go
-- code), such as its last message ID and its number of messages. Its owner is the process that
-- orders its messages. A process claims a key to become its owner for an epoch, a period in which
-- each key has at most one owner. To sweep a key is to remove its expired messages.

-- The table meta has exactly one row, with the facts about the store as a whole.
CREATE TABLE gopush.meta (
    one         boolean PRIMARY KEY DEFAULT true CHECK (one),
    identity    uuid   NOT NULL DEFAULT gen_random_uuid(),
    created     bigint NOT NULL DEFAULT 0, -- when the first node opened the store, as a message ID
    dropped     bigint NOT NULL DEFAULT 0, -- upper bound for the last IDs of dropped records
    lost        bigint NOT NULL DEFAULT 0, -- any key may have lost messages up to this ID
    lost_epoch  bigint NOT NULL DEFAULT 0, -- claims from epochs before this one may have been lost
    epoch       bigint NOT NULL DEFAULT 0, -- the number of the current epoch
    lower_bound bigint NOT NULL DEFAULT 0  -- the lower bound for the message IDs of that epoch
);
INSERT INTO gopush.meta DEFAULT VALUES;

-- The table limits has the ID limit of each node: the highest message ID that the node may assign.
CREATE TABLE gopush.limits (
    node bytea PRIMARY KEY,
    mid  bigint NOT NULL
);

-- The table keys has a row for each key that has a record or an owner. A transaction that changes
-- the messages of a key locks this row first. An append does not update the row, so the columns
-- from "last" to "present" may be out of date. Read them through the view records.
CREATE TABLE gopush.keys (
    id         bigint  GENERATED ALWAYS AS IDENTITY (CACHE 1000),
    since      bigint  NOT NULL,
    sweep_at   bigint  NOT NULL,           -- when the sweeper has to look at the key next
    last       bigint  NOT NULL DEFAULT 0,
    added      bigint  NOT NULL DEFAULT 0,
    first      bigint  NOT NULL DEFAULT 0,
    length     bigint  NOT NULL DEFAULT 0,
    used       bigint  NOT NULL DEFAULT 0, -- the time of the last append or use of a group
    latest     bigint  NOT NULL DEFAULT 0, -- no message of the key expires after this time
    present    boolean NOT NULL DEFAULT false,
    key        bytea   PRIMARY KEY,
    -- The registered owner, and the time of its claim. The columns are null if there is none.
    owner      bytea,
    epoch      bigint,
    generation bigint,
    claimed    bigint
) WITH (
    fillfactor = 90,
    autovacuum_vacuum_scale_factor = 0.05
);
CREATE INDEX keys_sweep_at ON gopush.keys (sweep_at);

-- The table messages has no foreign key, because checking one would cost as much as the insert.
CREATE TABLE gopush.messages (
    key_id    bigint   NOT NULL,
    mid       bigint   NOT NULL,
    prev      bigint   NOT NULL,
    expires   bigint   NOT NULL,
    -- The next four columns are a copy of the key's record. They are valid only in the key's newest
    -- message, and only if its mid is above keys.last.
    added     bigint   NOT NULL,
    first     bigint   NOT NULL,
    length    bigint   NOT NULL,
    used      bigint   NOT NULL,
    -- If an older message of the key expires later than this one, this message is called early, and
    -- "latest" is the latest expiry among the older messages. Otherwise "latest" is null.
    latest    bigint,
    gid       bigint   NOT NULL,
    size      integer  NOT NULL, -- the bytes with which the message counts towards limits
    form      smallint NOT NULL,
    payload   bytea    NOT NULL,
    meta      bytea,             -- the sender and tags
    PRIMARY KEY (key_id, mid)
) WITH (
    autovacuum_vacuum_scale_factor = 0.05,
    autovacuum_vacuum_cost_limit = 1000,
    -- Truncating the table would take an exclusive lock, and new messages need the space anyway.
    vacuum_truncate = false
);
-- Most messages expire in the order of their IDs. This index finds the others.
CREATE INDEX messages_early ON gopush.messages (key_id, expires) WHERE latest IS NOT NULL;

-- The table idempotency has the recent idempotency keys. A name is a hash of a key together with an
-- idempotency key.
CREATE TABLE gopush.idempotency (
    name    uuid   PRIMARY KEY,
    mid     bigint NOT NULL,
    expires bigint NOT NULL
) WITH (
    autovacuum_vacuum_scale_factor = 0.05,
    autovacuum_vacuum_cost_limit = 1000,
    vacuum_truncate = false
);
CREATE INDEX idempotency_expires ON gopush.idempotency (expires);
