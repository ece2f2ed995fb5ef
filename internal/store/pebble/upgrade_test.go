package pebble_test

import (
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// entryWithSender returns the first message of the key "sent".
func entryWithSender() store.Entry {
	meta := &message.Meta{Sender: &message.Sender{User: "42"}}
	return store.Entry{Message: message.Message{Key: "sent", ID: 4, Expires: message.Never, Payload: []byte("hi"), Meta: meta}}
}

func appendWithSender(t *testing.T, s store.Store) error {
	return s.Append(t.Context(), []store.Entry{entryWithSender()})[0]
}

func wantSender(t *testing.T, s store.Store) {
	t.Helper()
	got, err := s.Range(t.Context(), "sent", 0, math.MaxInt64, false, 0, 0)
	if err != nil || len(got) != 1 || string(got[0].Payload) != "hi" || !reflect.DeepEqual(got[0].Meta, entryWithSender().Meta) {
		t.Fatalf("Range = %v, %v, want the message with its sender", got, err)
	}
}

// diskOfOlderVersion returns a disk with a store in format 4, as older versions create it. The key
// "k" has three messages.
func diskOfOlderVersion(t *testing.T) *vfs.MemFS {
	t.Helper()
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk})
	mustAppendChain(t, s, time.Now(), "k", 3, time.Hour)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := pebbledb.Open("data", &pebbledb.Options{FS: disk, Logger: quietLogger{}, FormatMajorVersion: pebbledb.FormatTableFormatV6})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Set([]byte("f"), binary.AppendVarint(binary.AppendVarint(nil, 4), 1), nil), db.Flush(), db.Close()); err != nil {
		t.Fatal(err)
	}
	return disk
}

// formatCopies returns the directories with copies of the store in an older format.
func formatCopies(t *testing.T, disk vfs.FS) []string {
	t.Helper()
	names, err := disk.List("data")
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "format-") })
}

// A store and its backups keep format 4 until a message has a Meta. The new format is on the disk
// before that message is acknowledged.
func TestFirstMetaRaisesTheFormat(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk})
	wantFormat := func(want int64) (restored vfs.FS) {
		t.Helper()
		restored = vfs.NewMem()
		if _, err := pebble.Restore(pebble.Config{Dir: "data", FS: restored}, mustBackUp(t, s), noProgress); err != nil {
			t.Fatal(err)
		}
		for label, disk := range map[string]vfs.FS{"a restore": restored, "a power failure": disk.CrashClone(vfs.CrashCloneCfg{})} {
			if got := setFormat(t, disk, "data", want); got != want {
				t.Errorf("after %s, the format is %d, want %d", label, got, want)
			}
		}
		return restored
	}
	mustAppendChain(t, s, time.Now(), "k", 3, time.Hour)
	mustPutItems(t, s, numberedItems(1, time.Time{}))
	wantFormat(4)
	if err := appendWithSender(t, s); err != nil {
		t.Fatal(err)
	}
	wantSender(t, mustOpen(t, pebble.Config{Dir: "data", FS: wantFormat(5)}))
	if copies := formatCopies(t, disk); len(copies) > 0 {
		t.Errorf("a store that no older version has created has the copies %q", copies)
	}
}

// The copy has everything that was stored before the first Meta, even without hard links.
func TestFirstMetaKeepsCopyOfOlderStore(t *testing.T) {
	t.Parallel()
	disk := diskOfOlderVersion(t)
	noLinks := &faultInjector{kind: func(op errorfs.Op) bool { return op.Kind == errorfs.OpLink }, err: syscall.EXDEV}
	noLinks.to.Store(math.MaxInt64)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: errorfs.Wrap(disk, noLinks)})
	mustAppendChain(t, s, time.Now(), "recent", 2, time.Hour)
	if err := appendWithSender(t, s); err != nil {
		t.Fatal(err)
	}
	copies := formatCopies(t, disk)
	if len(copies) != 1 || setFormat(t, disk, "data/"+copies[0], 4) != 4 {
		t.Fatalf("the store has the copies %q, want one in format 4", copies)
	}
	if keys, messages := countAll(t, mustOpen(t, pebble.Config{Dir: "data/" + copies[0], FS: disk})); keys != 2 || messages != 5 {
		t.Errorf("the copy has %d keys and %d messages, want 2 and 5", keys, messages)
	}
}

// Whichever write of the upgrade fails, the append returns, and the store recovers with all its
// data.
func TestDiskFailsWhileFormatIsRaised(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	older := diskOfOlderVersion(t)
	for n := int64(1); ; n++ {
		f, disk := &faultInjector{kind: isChange, err: syscall.ENOSPC}, older.CrashClone(vfs.CrashCloneCfg{})
		s := mustOpen(t, pebble.Config{Dir: "data", FS: errorfs.Wrap(disk, f), MemTableBytes: 64 << 10, Tick: time.Hour})
		f.from.Store(f.count.Load() + n)
		f.to.Store(math.MaxInt64)
		first := appendWithSender(t, s)
		f.heal()
		testkit.Eventually(t, "the message is stored", func() bool {
			err := appendWithSender(t, s)
			return errors.Is(err, store.ErrOrder) && s.Healthy() == nil
		})
		wantSender(t, s)
		if _, messages := countAll(t, s); messages != 4 {
			t.Fatalf("after write %d has failed, the store has %d messages, want 4", n, messages)
		}
		s.Close()
		if first == nil {
			return
		}
	}
}
