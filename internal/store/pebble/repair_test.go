package pebble_test

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
)

// withoutMarker returns m without the marker of its manifest.
func (m moment) withoutMarker() moment {
	for name := range m.files {
		if strings.HasPrefix(name, "marker.manifest.") {
			m = m.with(name, nil)
		}
	}
	return m
}

// exportAll returns the data of a closed store, without the IDs that a repair raises.
func exportAll(t *testing.T, disk vfs.FS) (all []*store.Batch) {
	t.Helper()
	source, err := pebble.OpenSource(smallConfig(disk))
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	b := store.NewBatcher(time.Now(), func(b *store.Batch) error {
		for i := range b.Keys {
			b.Keys[i].Info.Last, b.Keys[i].Info.Since = 0, 0
		}
		all = append(all, b)
		return nil
	})
	if err := errors.Join(source.Export(t.Context(), b), b.Flush()); err != nil {
		t.Fatal(err)
	}
	return all
}

// If all tables and journals remain, a repair keeps every kind of data and brings back nothing that
// was deleted, with the manifest or without it.
func TestRepairKeepsAllData(t *testing.T) {
	t.Parallel()
	r := newRecorder(t)
	ctx, items := t.Context(), numberedItems(10, time.Now().Add(time.Hour))
	mustAppendChain(t, r.store, time.Now(), "deleted", 3, time.Hour)
	mustAppendChain(t, r.store, time.Now(), "k", 5, time.Hour)
	mustPutItems(t, r.store, items)
	err := errors.Join(appendWithSender(t, r.store), r.store.CreateGroup(ctx, "k", "g", 0, false), r.store.CreateGroup(ctx, "deleted", "g", 0, false))
	r.work(6)
	_, readErr := r.store.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "c", Count: 2})
	_, deleteErr := r.store.Delete(ctx, "deleted")
	if err := errors.Join(err, readErr, deleteErr, r.store.DeleteItems(ctx, items[:4])); err != nil {
		t.Fatal(err)
	}
	r.work(6)

	complete := r.snapshot()
	want := exportAll(t, complete.newDisk(t))
	for name, m := range map[string]moment{"with its manifest": complete, "without its manifest": complete.withoutMarker()} {
		disk := m.newDisk(t)
		done, err := pebble.Repair(ctx, smallConfig(disk))
		if wantMessages := int64(12*6*4 + 5 + 1); err != nil || done.Messages != wantMessages {
			t.Fatalf("%s: Repair = %+v, %v, want %d messages", name, done, err, wantMessages)
		}
		if !reflect.DeepEqual(exportAll(t, disk), want) {
			t.Errorf("%s: the repaired store has other data than the original", name)
		}
		kept, err := disk.List(done.OldFiles)
		for file := range m.files {
			if !slices.Contains(kept, file) && file != "LOCK" && !strings.HasPrefix(file, "temporary.") {
				t.Errorf("%s: %s lacks %s: %v", name, done.OldFiles, file, err)
			}
		}
	}
}

// Records reach the tables later than their messages. A repair finds the messages without them.
func TestRepairFindsMessagesWithoutRecords(t *testing.T) {
	t.Parallel()
	r := newRecorder(t)
	r.work(3)
	r.awaitIdle()
	m := r.snapshot().with("journal-00000001.log", nil)
	if lost, all := m.expectCompleteOrRefused(t, "without the journal"), 3*6*4; lost < 0 || lost == all {
		t.Errorf("the repair has lost %d of %d messages, want only those that no table has", lost, all)
	}
}

// A store keeps the file of a flushed journal for reuse. A repair takes the data of missing tables
// from that file, but never lets the file undo a later write.
func TestRepairUsesFlushedJournal(t *testing.T) {
	t.Parallel()
	const flushed, current = "journal-00000001.log", "journal-00000002.log"
	r := newRecorder(t)
	mustAppendChain(t, r.store, time.Now(), "deleted", 3, time.Hour)
	r.work(2)
	beforeDeletion := r.snapshot().files[flushed]
	if _, err := r.store.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	for !slices.Contains(listJournals(t, r.disk), current) {
		r.history.appendRounds(t, r.store, 1)
	}
	r.awaitIdle()
	m := r.snapshot()

	for name := range m.files {
		if path.Ext(name) != ".sst" {
			continue
		}
		if lost := m.with(name, nil).expectCompleteOrRefused(t, "without "+name); lost > 0 {
			t.Errorf("without %s, the repair has lost %d messages that the journals have", name, lost)
		}
	}

	done, err := pebble.Repair(t.Context(), smallConfig(m.withoutMarker().newDisk(t)))
	if err != nil {
		t.Fatal(err)
	}
	outdated := m.withoutMarker().with(flushed, beforeDeletion)
	if got, err := pebble.Repair(t.Context(), smallConfig(outdated.newDisk(t))); err != nil || got.Messages != done.Messages {
		t.Errorf("with an older copy of %s, Repair = %+v, %v, want %d messages", flushed, got, err, done.Messages)
	}
}

func TestRepairLeavesOtherDirectoriesAlone(t *testing.T) {
	t.Parallel()
	for want, prepare := range map[string]func(dir string){
		"holds no store": func(string) {},
		"is in use":      func(dir string) { mustOpen(t, pebble.Config{Dir: dir}) },
		"not gopush's":   func(dir string) { writeRawEntry(t, dir, "a", nil) },
		"has format 7":   func(dir string) { writeRawEntry(t, dir, "f", []byte{14, 0}) },
	} {
		dir := t.TempDir()
		prepare(dir)
		_, err := pebble.Repair(t.Context(), pebble.Config{Dir: dir})
		names, _ := vfs.Default.List(dir)
		if !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(names), "repair") {
			t.Errorf("Repair = %v and leaves %q, want it to say %q and move nothing", err, names, want)
		}
	}
}
