-- Each durable commit of a node gets a number. After a restart, the highest number that has
-- survived shows whether the server has the commits that it has acknowledged. Unlike a position in
-- the WAL, the number is available on every host, and does not grow with the writes of other apps.
CREATE SEQUENCE IF NOT EXISTS gopush.commit_numbers;

-- After a crash, a sequence resumes up to 32 above the last result of nextval, but exactly at the
-- last argument of setval. So this sequence holds a copy of the highest commit number.
CREATE SEQUENCE IF NOT EXISTS gopush.last_commit;

-- The table term_ends has the highest surviving commit number of each term that has ended.
CREATE TABLE IF NOT EXISTS gopush.term_ends (
    term        uuid   PRIMARY KEY,
    last_commit bigint NOT NULL
);

-- number_commit_v1 returns a number for the commit of the calling transaction. Setting a sequence
-- also makes the commit wait for standbys even if the transaction has written nothing else. Unlike
-- an UPDATE, that write takes no row lock and leaves no dead row.
CREATE OR REPLACE FUNCTION gopush.number_commit_v1() RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_number bigint := nextval('gopush.commit_numbers');
BEGIN
    -- Repeat the copy if it may have overwritten the higher number of a concurrent call.
    WHILE setval('gopush.last_commit', pg_sequence_last_value('gopush.commit_numbers'))
        < pg_sequence_last_value('gopush.commit_numbers')
    LOOP
    END LOOP;
    RETURN v_number;
END $$;
