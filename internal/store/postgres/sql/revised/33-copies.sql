-- Servers that were cloned from one image have the same system identifier, and a restore can give
-- the tables their former OIDs. The view this_copy tells such copies of the data apart. A dump has
-- only the query of a materialized view, so each restore draws a new ID. A standby has the same ID
-- as its primary.
CREATE MATERIALIZED VIEW IF NOT EXISTS gopush.this_copy AS SELECT gen_random_uuid() AS id;

-- The table known_copy has one row: the ID that this_copy had when the latest term began.
CREATE TABLE IF NOT EXISTS gopush.known_copy (id uuid PRIMARY KEY);

-- copy_id_v1 returns the ID in this_copy. After a restore of the definitions alone, the view is
-- empty. The function then fills it, which only the owner may do.
CREATE OR REPLACE FUNCTION gopush.copy_id_v1() RETURNS uuid
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT (SELECT relispopulated FROM pg_class WHERE oid = 'gopush.this_copy'::regclass) THEN
        REFRESH MATERIALIZED VIEW gopush.this_copy;
    END IF;
    RETURN (SELECT id FROM gopush.this_copy);
END $$;

-- adopt_copy_v1 records the ID of this copy, and reports whether another ID was recorded before.
CREATE OR REPLACE FUNCTION gopush.adopt_copy_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_id       uuid := gopush.copy_id_v1();
    v_is_other boolean;
BEGIN
    DELETE FROM gopush.known_copy WHERE id <> v_id;
    v_is_other := FOUND;
    INSERT INTO gopush.known_copy VALUES (v_id) ON CONFLICT DO NOTHING;
    RETURN v_is_other;
END $$;

-- A later migration must keep the recorded ID, because the data may just have been restored.
SELECT gopush.adopt_copy_v1() WHERE NOT EXISTS (SELECT FROM gopush.known_copy);
