-- Only nodes up to 0.6.0 call find_front_v1. It is find_front_v2 for a whole set. p_front,
-- p_snapshot and p_server are the result of an earlier call, or null. In old databases, this file
-- replaces a version of the function that needed the index items_creator.
CREATE OR REPLACE FUNCTION gopush.find_front_v1(
    p_set bytea, p_front bytea, p_snapshot pg_snapshot, p_server text,
    OUT front bytea, OUT snapshot pg_snapshot, OUT server text
)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    snapshot := pg_current_snapshot();
    server := gopush.server_run_v1();
    front := gopush.find_front_v2(p_set, '', '', p_front, CASE WHEN p_server = server THEN p_snapshot END);
END $$;
