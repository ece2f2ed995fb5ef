-- may_spare_v1 reports whether a key may have a consumer group without store.UserSeparator. It
-- reads only a few groups, and leaves a key that has more to spare_v2.
CREATE OR REPLACE FUNCTION gopush.may_spare_v1(p_key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT count(*) > 32 OR bool_or(position(decode('1f', 'hex') IN name) = 0) IS TRUE
            FROM (SELECT name FROM gopush.groups WHERE key = p_key LIMIT 33) g);
END $$;

-- spare_v2 implements store.Sparing for a locked key that has just got p_stored messages. It
-- returns how many messages the key must keep, from p_keep to p_higher, so that it loses none that
-- a shared group has not acknowledged.
CREATE OR REPLACE FUNCTION gopush.spare_v2(
    p_key bytea, p_stored integer, p_keep bigint, p_higher bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    r record; -- the key's record
    v_max_groups bigint;
    v_acknowledged bigint;
BEGIN
    SELECT c.id, c.added, c.first, c.length INTO STRICT r FROM gopush.records c WHERE c.key = p_key;
    IF r.length <= p_keep THEN
        RETURN p_keep;
    END IF;

    -- This is the rule of store.ReadsGroups for a store that does not know the number of groups.
    -- Every message may read 32 groups, every second one 64, every fourth one 128, and so on. The
    -- exclusive or of the counter's old and new value has the highest power of two that it passed.
    v_max_groups := 16 * ((r.added # (r.added - p_stored)) + 1);
    PERFORM FROM gopush.groups WHERE key = p_key OFFSET v_max_groups LIMIT 1;
    IF FOUND THEN
        RETURN least(p_higher, r.length);
    END IF;

    SELECT min(least(g.last, (
        SELECT p.mid - 1 FROM gopush.pending p
        WHERE p.group_id = g.id AND p.mid >= r.first ORDER BY p.mid LIMIT 1)))
    INTO v_acknowledged
    FROM gopush.groups g WHERE g.key = p_key AND position(decode('1f', 'hex') IN g.name) = 0;
    IF v_acknowledged IS NULL THEN
        RETURN p_keep;
    END IF;

    RETURN least(p_higher, r.length - (
        SELECT count(*) FROM (
            SELECT FROM gopush.messages m
            WHERE m.key_id = r.id AND m.mid BETWEEN r.first AND v_acknowledged
            ORDER BY m.mid LIMIT r.length - p_keep
        ) removable));
END $$;
