-- append_v2 implements store.Store.Append. The entries are grouped by key. For each key, the
-- function stores the entries up to the first one that it must refuse, and returns how many it has
-- stored.
--
-- The data for store.Sparing is at the end of two arrays, where the nodes of the last release
-- expect it too. p_keeps has a second element for each entry, which is how many messages the key
-- may keep for its shared groups. For each key whose messages were spared, prevs ends with the
-- key's index and its length.
CREATE OR REPLACE FUNCTION gopush.append_v2(
    p_now bigint,
    p_idempotency_expires bigint,

    -- These arrays have an element for each key.
    p_keys bytea[],
    p_starts integer[],     -- the index of the key's first entry
    p_counts integer[],     -- how many of the key's entries form a valid chain
    p_prevs bigint[],       -- the Prev of the first entry; -1 is store.AnyPrev
    p_earliest bigint[],    -- when to sweep the key because of these entries
    p_owners bytea[],
    p_epochs bigint[],      -- 0 if the entries have no owner
    p_generations bigint[],

    -- These arrays have an element for each entry.
    p_key_numbers integer[], -- the index of the entry's key
    p_mids bigint[],
    p_expires bigint[],
    p_latest bigint[],       -- the latest expiry among the key's entries before this one, or 0
    p_gids bigint[],
    p_sizes integer[],
    p_forms smallint[],
    p_payloads bytea[],
    p_metas bytea[],
    p_keeps bigint[],        -- with p_min_ids: how to trim the key if this is its last stored entry
    p_min_ids bigint[],
    p_names uuid[],          -- idempotency keys; the array is null if no entry has one

    OUT stored integer[],       -- for each key, how many entries were stored; see c_wrong_kind
    OUT prevs bigint[],         -- for each key, the Prev of the first stored entry
    OUT locked_out_by bigint[], -- for each key, the result of locked_out_by_v1
    OUT originals bigint[]      -- for each name, the ID of the message that has used it, or 0
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_begin CONSTANT integer := 1; c_end CONSTANT integer := 3; -- values of message.StreamKind
    c_never CONSTANT bigint := 1099511627776000; -- message.Never
    -- c_wrong_kind is the element of "stored" if the first entry does not fit the kind of its key.
    c_wrong_kind CONSTANT integer := -1;
    v_ended bytea[]; -- the streams that have to be deleted
    v_meta gopush.meta;
    -- The records of the keys.
    v_ids bigint[]; v_added bigint[]; v_firsts bigint[]; v_lengths bigint[]; v_latest bigint[];
    -- The keys that have to be swept earlier than planned.
    v_early_rows tid[]; v_early_times bigint[];
    -- The keys that have to be trimmed.
    v_full bytea[]; v_keeps bigint[]; v_higher_keeps bigint[]; v_min_ids bigint[];
    v_number integer; v_keep bigint;
BEGIN
    IF cardinality(p_mids) = 1 AND p_counts[1] = 1 AND p_expires[1] < c_never
        AND gopush.stream_kind_v1(p_metas[1]) = 0
    THEN
        prevs := ARRAY[gopush.append_one_v1(
            p_now, p_idempotency_expires, p_keys[1], p_prevs[1], p_earliest[1], p_owners[1],
            p_epochs[1], p_generations[1], p_mids[1], p_expires[1], p_gids[1], p_sizes[1],
            p_forms[1], p_payloads[1], p_metas[1], p_keeps[1], p_min_ids[1], p_names[1])];
        IF prevs[1] IS NOT NULL THEN
            stored := '{1}';
            locked_out_by := '{0}';
            RETURN;
        END IF;
    END IF;

    PERFORM gopush.lock_keys_v1(p_keys, p_now, p_earliest);
    SELECT * INTO STRICT v_meta FROM gopush.meta WHERE one;

    IF p_names IS NOT NULL THEN
        originals := ARRAY(
            SELECT coalesce(
                (SELECT CASE WHEN i.expires > p_now THEN i.mid END
                 FROM gopush.idempotency i WHERE i.name = e.name), 0)
            FROM unnest(p_names) WITH ORDINALITY e(name, n) ORDER BY e.n);
    END IF;

    -- Decide how many entries of each key to store.
    SELECT array_agg(d.stored), array_agg(d.prev), array_agg(d.locked_out_by), array_agg(d.id),
           array_agg(d.added), array_agg(d.first), array_agg(d.length), array_agg(d.latest),
           array_agg(d.key_row) FILTER (WHERE d.sweeps_late AND d.stored > 0),
           array_agg(d.earliest) FILTER (WHERE d.sweeps_late AND d.stored > 0),
           array_agg(d.key) FILTER (WHERE t.needed),
           array_agg(p_keeps[d.start + d.stored - 1]) FILTER (WHERE t.needed),
           array_agg(p_keeps[cardinality(p_mids) + d.start + d.stored - 1]) FILTER (WHERE t.needed),
           array_agg(p_min_ids[d.start + d.stored - 1]) FILTER (WHERE t.needed),
           array_agg(d.key) FILTER (
               WHERE d.stored > 0 AND gopush.stream_kind_v1(p_metas[d.start + d.stored - 1]) = c_end)
    INTO stored, prevs, locked_out_by, v_ids, v_added, v_firsts, v_lengths, v_latest,
         v_early_rows, v_early_times, v_full, v_keeps, v_higher_keeps, v_min_ids, v_ended
    FROM (
        SELECT k.key, k.start, k.earliest, r.id, r.key_row, r.added, r.length, r.latest,
               r.locked_out_by,
               CASE k.prev WHEN -1 THEN r.last ELSE k.prev END AS prev,
               CASE r.length WHEN 0 THEN p_mids[k.start] ELSE r.first END AS first,
               r.sweep_at > k.earliest + 60000 AS sweeps_late,
               CASE
                   WHEN r.locked_out_by > 0 THEN 0
                   WHEN CASE gopush.stream_kind_v1(p_metas[k.start])
                       WHEN 0 THEN r.is_stream WHEN c_begin THEN r.length > 0 ELSE NOT r.is_stream
                   END THEN c_wrong_kind
                   WHEN p_mids[k.start] <= r.last THEN 0
                   -- Prev must be the key's last ID, unless the store has dropped the key's record
                   -- and the writer still remembers an ID from that record.
                   WHEN k.prev <> -1 AND k.prev <> r.last
                       AND (r.last > 0 OR r.present OR k.prev > v_meta.dropped) THEN 0
                   WHEN originals IS NULL THEN k.count
                   ELSE least(k.count, (
                       SELECT min(i) - k.start FROM generate_series(k.start, k.start + k.count - 1) i
                       WHERE originals[i] > 0))
               END AS stored
        FROM unnest(p_keys, p_starts, p_counts, p_prevs, p_earliest, p_owners, p_epochs,
                    p_generations)
                 WITH ORDINALITY k(key, start, count, prev, earliest, owner, epoch, generation, n),
             LATERAL (
                 SELECT r.id, r.key_row, r.added, r.first, r.length, r.latest, r.sweep_at, r.present,
                        gopush.last_after_loss_v1(r.last, r.since, v_meta.lost) AS last,
                        CASE k.epoch WHEN 0 THEN 0 ELSE gopush.locked_out_by_v1(
                            r.owner, r.epoch, r.generation, k.owner, k.epoch, k.generation,
                            v_meta.lost_epoch) END AS locked_out_by,
                        -- The messages of a stream never expire, so most keys need no lookup.
                        CASE WHEN r.length = 0 OR r.latest < c_never THEN false ELSE (
                            SELECT gopush.stream_kind_v1(m.meta) > 0 FROM gopush.messages m
                            WHERE m.key_id = r.id ORDER BY m.mid DESC LIMIT 1) END AS is_stream
                 FROM gopush.records r WHERE r.key = k.key OFFSET 0
             ) r
        ORDER BY k.n OFFSET 0
    ) d, LATERAL (
        SELECT d.stored > 0 AND (d.length + d.stored > p_keeps[d.start + d.stored - 1]
                                 OR d.first < p_min_ids[d.start + d.stored - 1]) AS needed
    ) t;

    -- The column "place" counts the entries of a key from 1.
    INSERT INTO gopush.messages
        (key_id, mid, prev, expires, added, first, length, used, latest, gid, size, form, payload,
         meta)
    SELECT v_ids[e.k], e.mid, CASE p.place WHEN 1 THEN prevs[e.k] ELSE p_mids[e.i - 1] END,
           e.expires, v_added[e.k] + p.place, v_firsts[e.k], v_lengths[e.k] + p.place, p_now,
           nullif(greatest(v_latest[e.k], e.latest, e.expires), e.expires),
           e.gid, e.size, e.form, coalesce(e.payload, ''), e.meta
    FROM unnest(p_key_numbers, p_mids, p_expires, p_latest, p_gids, p_sizes, p_forms, p_payloads,
                p_metas) WITH ORDINALITY e(k, mid, expires, latest, gid, size, form, payload, meta, i),
         LATERAL (SELECT e.i - p_starts[e.k] + 1 AS place) p
    WHERE p.place <= stored[e.k];

    IF p_names IS NOT NULL THEN
        INSERT INTO gopush.idempotency
        SELECT e.name, e.mid, p_idempotency_expires
        FROM unnest(p_key_numbers, p_mids, p_names) WITH ORDINALITY e(k, mid, name, i)
        WHERE e.name IS NOT NULL AND e.i - p_starts[e.k] < stored[e.k]
        ON CONFLICT (name) DO UPDATE SET mid = excluded.mid, expires = excluded.expires;
    END IF;

    IF v_early_rows IS NOT NULL THEN
        UPDATE gopush.keys k SET sweep_at = e.sweep_at
        FROM unnest(v_early_rows, v_early_times) e(key_row, sweep_at)
        WHERE k.ctid = e.key_row;
    END IF;

    IF v_full IS NOT NULL THEN
        FOR i IN 1 .. cardinality(v_full) LOOP
            CONTINUE WHEN NOT (v_higher_keeps[i] > v_keeps[i] AND gopush.may_spare_v1(v_full[i]));
            v_number := array_position(p_keys, v_full[i]);
            v_keep := gopush.spare_v2(v_full[i], stored[v_number], v_keeps[i], v_higher_keeps[i]);
            IF v_keep > v_keeps[i] THEN
                v_keeps[i] := v_keep;
                prevs := prevs || ARRAY[v_number, v_keep];
            END IF;
        END LOOP;
        PERFORM gopush.cut_v1(v_full, v_keeps, v_min_ids, p_now, p_after_append => true);
    END IF;

    IF v_ended IS NOT NULL THEN
        PERFORM gopush.delete_keys_v1(v_ended, p_now);
    END IF;
END $$;
