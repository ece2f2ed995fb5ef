-- lacks_commit_v2 reports whether a commit is missing. The parameters are as for enter_term_v3.
CREATE OR REPLACE FUNCTION gopush.lacks_commit_v2(p_term uuid, p_commit bigint)
RETURNS boolean LANGUAGE sql AS $$
    SELECT p_term IS NOT NULL AND NOT EXISTS (SELECT FROM gopush.terms WHERE id = p_term)
        OR EXISTS (
            SELECT FROM gopush.term_ends e JOIN gopush.terms t ON t.id = e.term
            WHERE t.id = p_term AND t.ended IS NOT NULL AND e.last_commit < p_commit)
$$;

-- has_new_loss_v2 reports whether a commit is missing, and no node has declared that loss yet. The
-- parameters are as for enter_term_v3.
CREATE OR REPLACE FUNCTION gopush.has_new_loss_v2(p_term uuid, p_commit bigint, p_highest bigint)
RETURNS boolean LANGUAGE sql AS $$
    SELECT gopush.lacks_commit_v2(p_term, p_commit)
       AND NOT EXISTS (
           SELECT FROM gopush.current_term t, gopush.meta m
           WHERE t.loss IS NOT NULL AND m.lost >= p_highest)
$$;

-- record_loss_v1 records that any key may have lost messages. Each key then looks as if it had one
-- more message, which was stored just now and has been deleted. Clients that resume from an earlier
-- ID get a gap notice, and new messages get IDs above all that clients may hold.
--
-- p_now is the time as a message ID. p_highest is an ID that may have been assigned.
CREATE OR REPLACE FUNCTION gopush.record_loss_v1(p_now bigint, p_highest bigint, p_reason text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    -- Message IDs count units of 100 ns, and are multiples of 4. The IDs of lost messages may have
    -- been up to 10 s ahead of this clock.
    c_millisecond constant bigint := 10000;
    v_lost  bigint;
    v_epoch bigint;
BEGIN
    -- The new epoch must be above all epochs that were lost, but their numbers are unknown. Nodes
    -- begin far fewer than one epoch per millisecond, so the Unix time in milliseconds is high
    -- enough.
    SELECT greatest(p_now + 10000 * c_millisecond, p_highest, lost + 1, lower_bound),
           greatest(p_now / c_millisecond, epoch + 1)
    INTO v_lost, v_epoch FROM gopush.meta FOR UPDATE;
    v_lost := (greatest(v_lost, (SELECT max(mid) FROM gopush.limits)) + 3) & ~3::bigint;

    UPDATE gopush.meta
    SET lost = v_lost, lower_bound = v_lost, lost_epoch = v_epoch, epoch = v_epoch;
    -- A starting node assigns IDs above all stored limits, so this row keeps its IDs above v_lost.
    INSERT INTO gopush.limits VALUES ('', v_lost) ON CONFLICT (node) DO UPDATE SET mid = v_lost;
    UPDATE gopush.terms SET loss = p_reason WHERE ended IS NULL;
    PERFORM gopush.raise_ids_v1();
END $$;

-- declare_loss is for operators. Call it after a restore, which gopush cannot always detect.
CREATE OR REPLACE FUNCTION gopush.declare_loss() RETURNS void LANGUAGE sql AS $$
    SELECT gopush.record_loss_v1(
        (extract(epoch FROM clock_timestamp()) * 10000000)::bigint, 0, 'declared by an operator')
$$;
