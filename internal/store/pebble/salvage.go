package pebble

import (
	"context"
	"fmt"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

// salvage collects the intact data of the given files in a temporary database, and passes that to
// use. It ignores the manifest, which in a slow copy lists tables that the copy has missed, and no
// longer lists the older tables that hold the same data. The caller must remove buildingDir.
func salvage(ctx context.Context, cfg *Config, files []string, use func(*exporter) error) (err error) {
	scratch := *cfg
	scratch.Dir = cfg.FS.PathJoin(cfg.Dir, buildingDir, "salvaged")
	s := &salvager{in: &instance{fence: newFence(cfg.FS, 0)}}
	defer func() { err = s.in.closeAfter(err) }()
	if err := s.in.openDB(&scratch, nil); err != nil {
		return fmt.Errorf("create a temporary database: %w", err)
	}
	s.exporter = exporter{cfg.Dir, s.in.db}
	s.batch = s.in.db.NewBatch()
	defer s.batch.Close()

	if err := s.readTables(ctx, cfg, files); err != nil {
		return fmt.Errorf("read the tables: %w", err)
	}
	if err := s.readJournals(ctx, cfg, files); err != nil {
		return fmt.Errorf("read the journals: %w", err)
	}

	// An idempotency key whose message is lost would make the node drop the retry of its push.
	if err := s.in.db.DeleteRange([]byte{idemPrefix}, []byte{idemPrefix + 1}, pebbledb.NoSync); err != nil {
		return fmt.Errorf("delete the idempotency keys: %w", err)
	}
	if err := s.mendFormat(); err != nil {
		return fmt.Errorf("mend the format: %w", err)
	}
	if err := s.mendMessages(ctx); err != nil {
		return fmt.Errorf("mend the messages: %w", err)
	}
	if err := s.mendGroups(); err != nil {
		return fmt.Errorf("mend the groups: %w", err)
	}
	return use(&s.exporter)
}

// salvager fills the temporary database.
type salvager struct {
	exporter
	in      *instance
	batch   *pebbledb.Batch // the writes that are not in the database yet
	created int64           // creation time of the old store, as a message ID; 0 if it is lost
}

// set adds an entry to the database. Reads see it at the latest after the next call of commit.
func (s *salvager) set(name, value []byte) error {
	if err := s.batch.Set(name, value, nil); err != nil {
		return err
	}
	return s.commitIfFull()
}

// delete is like set, but removes an entry.
func (s *salvager) delete(name []byte) error {
	if err := s.batch.Delete(name, nil); err != nil {
		return err
	}
	return s.commitIfFull()
}

func (s *salvager) commitIfFull() error {
	if s.batch.Len() < maxBatchBytes {
		return nil
	}
	return s.commit()
}

func (s *salvager) commit() error {
	defer s.batch.Reset()
	if err := s.in.db.Apply(s.batch, pebbledb.NoSync); err != nil {
		return err
	}
	return s.in.failure()
}

// readTables adds the entries of the tables among the given files.
func (s *salvager) readTables(ctx context.Context, cfg *Config, files []string) error {
	if err := mergeTables(ctx, cfg, files, s.set); err != nil {
		return err
	}
	return s.commit()
}

// readJournals applies the intact records of the journals among the given files.
func (s *salvager) readJournals(ctx context.Context, cfg *Config, files []string) error {
	journals, err := findJournals(cfg.FS, cfg.Dir, files, s.in.db)
	if err != nil {
		return err
	}
	apply := func(batch []byte) error {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := applyBatch(batch, s.in.db); err != nil {
			return err
		}
		return s.in.failure()
	}

	for _, n := range salvageableJournals(journals) {
		err := journals.eachRecord(n, func(record []byte, _ bool) error { return splitRecord(record, apply) })
		if err != nil && !isDamage(err) {
			return fmt.Errorf("%s: %w", journalName(n), err)
		}
	}
	return nil
}

// salvageableJournals returns the numbers of the needed journals, preceded by those of flushed
// journals whose files still exist. The tables to which those were flushed may be missing. A
// flushed journal is used only if no later write is left out, because its values may be outdated.
func salvageableJournals(f journalFiles) []uint64 {
	first, exists := slices.BinarySearch(f.numbers, f.entry.first)
	for exists && first > 0 && f.numbers[first-1] == f.numbers[first]-1 {
		endMarks, err := f.replayOne(f.numbers[first-1], func([]byte) error { return nil })
		if endMarks == 0 || err != nil {
			break
		}
		first--
	}
	return f.numbers[first:]
}

// mendFormat checks the format entry, or replaces it if it is lost.
func (s *salvager) mendFormat() error {
	value, err := get(s.in.db, formatKey())
	if err != nil {
		return err
	}
	if value == nil {
		return s.in.db.Set(formatKey(), formatValue(metaFormat, 0), pebbledb.NoSync)
	}
	var format int64
	if _, err := readVarints(value, &format, &s.created); err != nil {
		return err
	}
	return checkSourceFormat(format)
}

// record returns the record of key, or a new one if the record is lost.
func (s *salvager) record(key string) (*record, error) {
	r := &record{key: key, since: s.created, earliest: never}
	value, err := get(s.in.db, recordKey(key))
	if value != nil {
		err = r.decode(value)
	}
	return r, err
}

// mendMessages makes the records of keys cover all messages, because an export finds messages
// through their records. It drops the messages that a record shows to have been removed.
func (s *salvager) mendMessages(ctx context.Context) error {
	iter, err := newPrefixIter(s.in.db, []byte{messagePrefix})
	if err != nil {
		return err
	}
	defer iter.Close()

	for iter.First(); iter.Valid(); {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if !isValidEntryName(iter.Key()) {
			return errCorrupt
		}
		key, _ := splitName(iter.Key())
		if err := s.mendKey(iter, key); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
	}
	if err := iter.Error(); err != nil {
		return err
	}
	return s.commit()
}

// mendKey mends the record of one key, and moves iter past the key's messages.
func (s *salvager) mendKey(iter *pebbledb.Iterator, key string) error {
	old, err := s.record(key)
	if err != nil {
		return err
	}
	mended := *old
	mended.count = 0

	err = visitPrefix(iter, appendKeyed(nil, messagePrefix, key), func(name, value []byte) error {
		m, err := decodeMessage(idOf(name), value)
		if err != nil {
			return err
		}
		wasTrimmed := m.ID < old.first
		wasEmptied := old.count == 0 && m.ID <= old.last
		if wasTrimmed || wasEmptied {
			return s.delete(name)
		}

		mended.count++
		mended.last = max(mended.last, m.ID)
		mended.isStream = m.Meta.StreamKind() != message.NoStream
		return nil
	})
	if err != nil || mended.count == 0 {
		return err
	}

	mended.exists = 1
	mended.added = max(mended.added, mended.count)
	return s.set(recordKey(key), mended.encode(nil))
}

// mendGroups makes sure that the record of each key with consumer groups says so. An export does
// not need their exact number.
func (s *salvager) mendGroups() error {
	err := s.each([]byte{groupPrefix}, func(name, _ []byte) error {
		key, _ := splitName(name)
		r, err := s.record(key)
		if err != nil || r.groups > 0 {
			return err
		}
		r.exists = 1
		r.groups = 1
		return s.set(recordKey(key), r.encode(nil))
	})
	if err != nil {
		return err
	}
	return s.commit()
}
