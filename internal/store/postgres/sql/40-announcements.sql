-- The table announcements has a row for each process that uses the store. The Go package announce
-- has the rules. These times are by the clock of the server, because several nodes compare them.
--
-- Each announcement replaces a row, and old row versions stay while another transaction is open. As
-- in the table leases, the index begins with the time, so that only recent versions are visited.
CREATE TABLE gopush.announcements (
    id      text        NOT NULL,
    name    bytea       NOT NULL,
    address bytea       NOT NULL,
    kind    text        NOT NULL,
    serves  boolean     NOT NULL,
    began   timestamptz NOT NULL, -- the first announcement
    seen    timestamptz NOT NULL, -- the latest announcement
    PRIMARY KEY (seen, id)
);

-- announce_v1 stores an announcement, and returns the nodes that may conflict with it. p_listed
-- means that the node has a static list of nodes.
CREATE FUNCTION gopush.announce_v1(
    p_id text, p_name bytea, p_address bytea, p_kind text, p_serves boolean, p_listed boolean
) RETURNS SETOF gopush.announcements
LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_now    timestamptz;
    v_recent timestamptz;
    v_began  timestamptz;
BEGIN
    -- Without the lock, two nodes of different kinds could both begin to serve.
    PERFORM pg_advisory_xact_lock(hashtextextended('gopush.announcements', 0));
    v_now := clock_timestamp();
    v_recent := v_now - interval '20 s';

    WITH own AS (
        DELETE FROM gopush.announcements WHERE seen > v_recent AND id = p_id RETURNING began
    )
    SELECT min(began) INTO v_began FROM own;
    IF v_began IS NULL THEN
        -- Running nodes delete an expired row while it is still recent (see below), so only a node
        -- that has just started needs to look for older rows.
        DELETE FROM gopush.announcements WHERE seen <= v_recent;
        v_began := v_now;
    END IF;

    -- A node with the same name is probably this node before a restart, so it expires sooner.
    DELETE FROM gopush.announcements
    WHERE seen > v_recent
      AND abs(extract(epoch FROM v_now - seen)) > CASE WHEN name = p_name THEN 3 ELSE 10 END;

    RETURN QUERY
    SELECT * FROM gopush.announcements
    WHERE seen > v_recent AND CASE
        WHEN p_serves THEN (kind <> p_kind OR p_kind = 'alone' OR p_listed) AND seen >= v_began
        ELSE kind <> p_kind AND serves
    END;

    INSERT INTO gopush.announcements
    VALUES (p_id, p_name, p_address, p_kind, p_serves OR NOT FOUND, v_began, v_now);
END $$;
