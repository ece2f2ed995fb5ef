-- The index items_queued replaces items_creator, which had an entry for every item. The table also
-- stops keeping a tenth of each page free. That space helps only updates that change no indexed
-- column, and nearly every update of an item changes its expiry.
--
-- These changes lock the table until the commit. So they come last, and are made here only if the
-- table is small and not in use. Otherwise a node makes them concurrently; see indexes.go.
DO $$
BEGIN
    IF to_regclass('gopush.items_queued') IS NULL AND pg_relation_size('gopush.items') < 4000000 THEN
        LOCK gopush.items NOWAIT;
        CREATE INDEX items_queued ON gopush.items (set_name, creator) WHERE gopush.may_be_queue_v1(set_name);
        ALTER TABLE gopush.items RESET (fillfactor);
        DROP INDEX IF EXISTS gopush.items_creator;
    END IF;
EXCEPTION WHEN lock_not_available THEN
    NULL;
END $$;
