-- Some hosts, such as Amazon Aurora, refuse the functions that describe the WAL and replication.

-- ask_server_v1 evaluates an SQL expression. If that fails, the value is null.
CREATE OR REPLACE FUNCTION gopush.ask_server_v1(p_expression text, OUT value text, OUT error text)
LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE 'SELECT ' || p_expression INTO value;
EXCEPTION WHEN OTHERS THEN
    error := p_expression || ': ' || SQLERRM;
END $$;

-- wal_state_v1 describes the server's WAL. A value is null if the server refuses its function, and
-- "errors" then has the server's reasons.
CREATE OR REPLACE FUNCTION gopush.wal_state_v1(
    OUT system bigint, OUT timeline text, OUT inserted pg_lsn, OUT received pg_lsn,
    OUT replayed pg_lsn, OUT errors text
) LANGUAGE sql AS $$
    SELECT s.value::bigint, left(f.value, 8), i.value::pg_lsn, r.value::pg_lsn, p.value::pg_lsn,
           nullif(concat_ws('; ', s.error, coalesce(i.error, f.error), r.error, p.error), '')
    FROM gopush.ask_server_v1('(pg_control_system()).system_identifier') s,
         -- The timeline in the control file changes only at the first checkpoint after a promotion.
         gopush.ask_server_v1('pg_walfile_name(pg_current_wal_insert_lsn())') f,
         gopush.ask_server_v1('pg_current_wal_insert_lsn()') i,
         gopush.ask_server_v1('pg_last_wal_receive_lsn()') r,
         gopush.ask_server_v1('pg_last_wal_replay_lsn()') p
$$;

-- may_have_standby_v1 reports whether a standby is connected, or the server does not tell. Every
-- role can normally see the rows of pg_stat_replication, although not their details.
CREATE OR REPLACE FUNCTION gopush.may_have_standby_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM pg_stat_replication);
EXCEPTION WHEN OTHERS THEN
    RETURN true;
END $$;
