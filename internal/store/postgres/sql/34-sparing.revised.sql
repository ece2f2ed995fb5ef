-- has_shared_group_v1 reports whether a key has a consumer group without store.UserSeparator.
CREATE OR REPLACE FUNCTION gopush.has_shared_group_v1(p_key bytea) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM FROM gopush.groups WHERE key = p_key AND position(decode('1f', 'hex') IN name) = 0 LIMIT 1;
    RETURN FOUND;
END $$;

-- spare_v1 implements store.Sparing for a locked key. It returns how many messages the key must
-- keep, from p_keep to p_higher, so that it loses none that a shared group has not acknowledged.
CREATE OR REPLACE FUNCTION gopush.spare_v1(p_key bytea, p_keep bigint, p_higher bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    r record; -- the key's record
    v_acknowledged bigint;
BEGIN
    SELECT c.id, c.first, c.length INTO STRICT r FROM gopush.records c WHERE c.key = p_key;
    SELECT min(least(g.last, (
        SELECT p.mid - 1 FROM gopush.pending p
        WHERE p.group_id = g.id AND p.mid >= r.first ORDER BY p.mid LIMIT 1)))
    INTO v_acknowledged
    FROM gopush.groups g WHERE g.key = p_key AND position(decode('1f', 'hex') IN g.name) = 0;
    IF v_acknowledged IS NULL OR r.length <= p_keep THEN
        RETURN p_keep;
    END IF;

    RETURN least(p_higher, r.length - (
        SELECT count(*) FROM (
            SELECT FROM gopush.messages m
            WHERE m.key_id = r.id AND m.mid BETWEEN r.first AND v_acknowledged
            ORDER BY m.mid LIMIT r.length - p_keep
        ) removable));
END $$;
