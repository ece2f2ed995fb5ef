-- adopt_versions_v1 enters the versions of a locked key that have an ID above p_indexed, because
-- they were stored without store.Entry.Replaces. It returns the highest of their IDs, or null.
CREATE OR REPLACE FUNCTION gopush.adopt_versions_v1(
    p_key bytea, p_id bigint, p_indexed bigint, p_now bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    v record; v_old bigint; v_adopted bigint;
BEGIN
    FOR v IN
        SELECT m.mid, m.prev, m.meta, m.expires FROM gopush.messages m
        WHERE m.key_id = p_id AND m.mid > p_indexed AND m.meta IS NOT NULL ORDER BY m.mid
    LOOP
        CONTINUE WHEN v.expires <= p_now OR (gopush.describe_version_v1(v.meta)).series IS NULL;
        v_old := (gopush.supersede_v1(p_id, v.mid, v.prev, v.meta, false, p_now)).old_mid;
        IF v_old IS NOT NULL THEN
            PERFORM gopush.delete_messages_v1(p_key, ARRAY[v_old], p_now);
        END IF;
        v_adopted := v.mid;
    END LOOP;
    RETURN v_adopted;
END $$;

-- append_versions_v1 is like append_v2 for keys that have an entry with store.Entry.Replaces. What
-- an entry removes depends on the entries before it, so they are applied one by one. The elements
-- of p_keeps and p_min_ids therefore apply only to their own entries.
CREATE OR REPLACE FUNCTION gopush.append_versions_v1(
    p_now bigint, p_idempotency_expires bigint,
    p_keys bytea[], p_starts integer[], p_counts integer[], p_prevs bigint[], p_earliest bigint[],
    p_owners bytea[], p_epochs bigint[], p_generations bigint[],
    p_replaces boolean[], p_mids bigint[], p_expires bigint[], p_gids bigint[], p_sizes integer[],
    p_forms smallint[], p_payloads bytea[], p_metas bytea[], p_keeps bigint[], p_min_ids bigint[],
    p_names uuid[],
    OUT stored integer[], OUT prevs bigint[], OUT locked_out_by bigint[], OUT originals bigint[],
    OUT replaced bigint[] -- the index, store.Entry.Replaced.ID and .First of each entry that has one
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_never CONSTANT bigint := 1099511627776000; -- message.Never
    r record; -- the key's record
    l gopush.lineages;
    s record; -- the result of supersede_v1
    v_adopted bigint;
    v_keep bigint;
    v_spared bigint[]; -- the end of prevs; see append_v2
BEGIN
    FOR k IN 1 .. cardinality(p_keys) LOOP -- The keys are sorted, as lock_keys_v1 requires.
        PERFORM FROM gopush.keys WHERE key = p_keys[k] FOR NO KEY UPDATE;
        IF NOT FOUND THEN
            PERFORM gopush.lock_keys_v1(p_keys[k:k], p_now, p_earliest[k:k]);
        END IF;
        IF p_names IS NOT NULL THEN
            FOR i IN p_starts[k] .. coalesce(p_starts[k + 1] - 1, cardinality(p_mids)) LOOP
                originals[i] := coalesce((
                    SELECT CASE WHEN d.expires > p_now THEN d.mid END
                    FROM gopush.idempotency d WHERE d.name = p_names[i]), 0);
            END LOOP;
        END IF;

        SELECT c.id, c.added, c.first, c.length, c.latest, c.sweep_at, c.present, m.dropped,
               gopush.last_after_loss_v1(c.last, c.since, m.lost) AS last,
               CASE p_epochs[k] WHEN 0 THEN 0 ELSE gopush.locked_out_by_v1(
                   c.owner, c.epoch, c.generation, p_owners[k], p_epochs[k], p_generations[k],
                   m.lost_epoch) END AS locked_out_by
        INTO STRICT r
        FROM (SELECT * FROM gopush.records WHERE key = p_keys[k] OFFSET 0) c, gopush.meta m
        WHERE m.one;
        stored[k] := 0;
        locked_out_by[k] := r.locked_out_by;
        prevs[k] := coalesce(nullif(p_prevs[k], -1), r.last);
        CONTINUE WHEN r.locked_out_by > 0;
        IF r.latest >= c_never AND gopush.is_stream_v1(p_keys[k]) THEN
            stored[k] := -1;
            CONTINUE;
        END IF;
        CONTINUE WHEN p_mids[p_starts[k]] <= r.last
            OR prevs[k] <> r.last AND (r.last > 0 OR r.present OR prevs[k] > r.dropped);
        r.last := prevs[k];

        SELECT * INTO l FROM gopush.lineages WHERE key_id = r.id;
        IF NOT FOUND THEN
            INSERT INTO gopush.lineages
            VALUES (r.id, 0, 0, 0, least(p_earliest[k], p_now + 7 * 86400000), p_keys[k])
            RETURNING * INTO l;
        END IF;

        FOR i IN p_starts[k] .. p_starts[k] + p_counts[k] - 1 LOOP
            EXIT WHEN originals[i] > 0;
            IF p_replaces[i] THEN
                IF l.indexed < r.last THEN
                    v_adopted := gopush.adopt_versions_v1(
                        p_keys[k], r.id, greatest(l.indexed, r.first - 1), p_now);
                    l.indexed := r.last;
                    IF v_adopted IS NOT NULL THEN
                        l.adopted := v_adopted;
                        SELECT c.first, c.length, c.sweep_at INTO r.first, r.length, r.sweep_at
                        FROM gopush.records c WHERE c.key = p_keys[k];
                    END IF;
                END IF;
                s := gopush.supersede_v1(r.id, p_mids[i], r.last, p_metas[i], true, p_now);
                EXIT WHEN s.added IS NULL;
                l.indexed := p_mids[i];
                l.added := l.added + s.added;
                IF s.old_mid IS NOT NULL THEN
                    DELETE FROM gopush.messages WHERE ctid = s.old_row;
                    replaced := replaced || ARRAY[i, s.old_mid, s.old_first];
                    r.length := r.length - 1;
                    IF s.old_mid = r.first AND r.length > 0 THEN
                        SELECT m.mid INTO r.first FROM gopush.messages m
                        WHERE m.key_id = r.id AND m.mid > s.old_mid ORDER BY m.mid LIMIT 1;
                    END IF;
                END IF;
            END IF;

            INSERT INTO gopush.messages AS m
                (key_id, mid, prev, expires, added, first, length, used, latest, gid, size, form,
                 payload, meta)
            VALUES (r.id, p_mids[i], r.last, p_expires[i], r.added + 1,
                    CASE r.length WHEN 0 THEN p_mids[i] ELSE r.first END, r.length + 1, p_now,
                    CASE WHEN r.latest > p_expires[i] THEN r.latest END, p_gids[i], p_sizes[i],
                    p_forms[i], coalesce(p_payloads[i], ''), p_metas[i])
            RETURNING m.mid, m.added, m.first, m.length, coalesce(m.latest, m.expires)
            INTO r.last, r.added, r.first, r.length, r.latest;
            stored[k] := stored[k] + 1;
            IF p_names[i] IS NOT NULL THEN
                INSERT INTO gopush.idempotency VALUES (p_names[i], p_mids[i], p_idempotency_expires)
                ON CONFLICT (name) DO UPDATE SET mid = excluded.mid, expires = excluded.expires;
            END IF;
            IF r.length > p_keeps[i] OR r.first < p_min_ids[i] THEN
                v_keep := p_keeps[i];
                IF p_keeps[cardinality(p_mids) + i] > v_keep AND gopush.may_spare_v1(p_keys[k]) THEN
                    v_keep := gopush.spare_v2(
                        p_keys[k], 1, v_keep, p_keeps[cardinality(p_mids) + i]);
                END IF;
                IF v_keep > p_keeps[i] THEN
                    v_spared := v_spared || ARRAY[k, v_keep];
                END IF;
                PERFORM gopush.cut_v1(p_keys[k:k], ARRAY[v_keep], p_min_ids[i:i], p_now,
                                      p_after_append => true);
                SELECT c.first, c.length, c.sweep_at INTO r.first, r.length, r.sweep_at
                FROM gopush.records c WHERE c.key = p_keys[k];
            END IF;
        END LOOP;

        IF l.added > r.length + 64 THEN
            PERFORM gopush.prune_lineage_v1(r.id, l.adopted, p_now);
            l.added := 0;
        END IF;
        UPDATE gopush.lineages SET indexed = l.indexed, adopted = l.adopted, added = l.added
        WHERE key_id = r.id;
        IF r.sweep_at > p_earliest[k] + 60000 THEN
            UPDATE gopush.keys SET sweep_at = p_earliest[k] WHERE key = p_keys[k];
        END IF;
    END LOOP;
    prevs := prevs || v_spared;
END $$;
