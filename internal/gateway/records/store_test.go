package records_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// fakeClock is a clock that moves only when a test advances it.
type fakeClock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *fakeClock { return &fakeClock{now: time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)} }

func (c *fakeClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// advance moves the clock, and returns the new time.
func (c *fakeClock) advance(d time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
	return c.now
}

// testStore is a running store and its log output.
type testStore struct {
	*records.Store
	t     *testing.T
	log   *lockedBuffer
	close func()
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func startStore(t *testing.T, cfg records.Config) *testStore {
	t.Helper()
	r := &testStore{t: t, log: new(lockedBuffer)}
	cfg.Log = slog.New(slog.NewTextHandler(r.log, nil))
	if cfg.Retention == 0 {
		cfg.Retention = 7 * 24 * time.Hour
	}
	if cfg.MaxBytes == 0 {
		cfg.MaxBytes = 1 << 30
	}
	r.Store = records.Open(cfg)
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(ctx) })
	r.close = func() {
		stop()
		wg.Wait()
	}
	t.Cleanup(r.close)
	return r
}

func (r *testStore) query(key string) []records.Record {
	r.t.Helper()
	found, _ := r.querySince(key)
	return found
}

func (r *testStore) querySince(key string) ([]records.Record, time.Time) {
	r.t.Helper()
	found, since, err := r.Find(r.t.Context(), records.Query{Key: key, Limit: 100}, func(uint64) bool { return false })
	if err != nil {
		r.t.Fatalf("Find(%q) fails: %v", key, err)
	}
	return found, since
}

func wantRecords(t *testing.T, what string, got []records.Record, want ...records.Record) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(records.Record{}, "From"), cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

var (
	addrIPv4 = netip.MustParseAddrPort("198.51.100.23:51922")
	addrIPv6 = netip.MustParseAddrPort("[2001:db8::17]:443")
)

// A record is readable immediately, on disk and in memory. On disk it also survives a restart.
func TestBeginAndEndAreRecorded(t *testing.T) {
	t.Parallel()
	for name, dir := range map[string]string{"disk": t.TempDir(), "memory": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClock()
			s := startStore(t, records.Config{Dir: dir, Now: c.Now})
			began := c.advance(time.Minute)
			id := message.IDAt(began)
			s.Begin(&records.Connection{ID: 7<<32 | 9, Address: addrIPv4, Proxied: true, Protocol: "websocket"}, &records.Subscription{Key: "a", Token: 0xcafe, Resumed: true, From: id})
			first := records.Record{
				Connection: 7<<32 | 9, Address: addrIPv4, Proxied: true, Protocol: "websocket", Token: 0xcafe, Began: began, After: id, Unacknowledged: -1,
			}
			wantRecords(t, "records after Begin", s.query("a"), first)
			ended := c.advance(time.Hour)
			s.End(7<<32|9, &records.End{Reason: "slow", Duration: time.Hour, Unsent: 3, Unacknowledged: 412, Skipped: true}, records.Position{Key: "a", Sent: id + 8, Confirmed: id + 4})
			first.Ended, first.Reason, first.Unsent, first.Unacknowledged, first.Skipped, first.Sent, first.Confirmed = ended, "slow", 3, 412, true, id+8, id+4
			wantRecords(t, "records after End", s.query("a"), first)

			c.advance(time.Second)
			second := records.Record{Connection: 8, Address: addrIPv6, Protocol: "tcp", Began: c.Now(), After: records.AfterNothing, Unacknowledged: -1}
			s.Begin(&records.Connection{ID: 8, Address: addrIPv6, Protocol: "tcp"}, &records.Subscription{Key: "a", From: id + 8})
			third := second
			third.Connection, third.After, third.Began = 9, records.AfterAll, c.advance(time.Second)
			s.Begin(&records.Connection{ID: 9, Address: addrIPv6, Protocol: "tcp"}, &records.Subscription{Key: "a", Resumed: true})
			wantRecords(t, "records of three connections", s.query("a"), third, second, first)
			wantRecords(t, "records of another key", s.query("b"))
			s.close()
			if dir == "" {
				return
			}
			second.KilledBefore = c.advance(time.Minute)
			third.KilledBefore = second.KilledBefore
			s = startStore(t, records.Config{Dir: dir, Now: c.Now})
			wantRecords(t, "records after a restart", s.query("a"), third, second, first)
			if got := s.log.String(); got != "" {
				t.Errorf("a restart logs %s", got)
			}
		})
	}
}

// A connection with several keys stores its address once, and the ID of the last sent message for
// each key.
func TestConnectionWithSeveralKeysHasPositionForEach(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := startStore(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	began := c.advance(time.Minute)
	id := message.IDAt(began)
	client := records.Connection{ID: 5, Address: addrIPv4, Protocol: "centrifuge"}
	s.Begin(&client, &records.Subscription{Key: "a", From: id})
	s.BeginMultiKey(&client, 6)
	for _, key := range []string{"b", "c", "d", ""} {
		s.BeginAdditional(5, &records.Subscription{Key: key, From: id, Resumed: key == "c"})
	}
	left := c.advance(time.Minute)
	s.End(5, &records.End{Reason: records.Unsubscribed, Unacknowledged: -1}, records.Position{Key: "d", Sent: id + 4})
	ended := c.advance(time.Minute)
	s.EndAll(5, &records.End{Reason: "peer_closed", Unacknowledged: 1}, []records.Position{{Key: "a", Sent: id + 8}, {Key: "b", Sent: id}, {Key: "c", Sent: id + 12}})

	want := records.Record{
		Connection: 5, Address: addrIPv4, Protocol: "centrifuge", Began: began, After: records.AfterNothing, Ended: ended, Reason: "peer_closed", Unacknowledged: 1, Token: 6,
	}
	uncertain := want
	uncertain.IsKeyUncertain = true
	with := func(change func(*records.Record)) records.Record {
		r := want
		change(&r)
		return r
	}
	wantRecords(t, "records of the first key", s.query("a"), with(func(r *records.Record) { r.Sent, r.Token = id+8, 0 }))
	wantRecords(t, "records of a key without messages", s.query("b"), want)
	wantRecords(t, "records of a resumed key", s.query("c"), with(func(r *records.Record) { r.Sent, r.After = id+12, id }))
	wantRecords(t, "records of an unsubscribed key", s.query("d"),
		with(func(r *records.Record) {
			r.Sent, r.Ended, r.Reason, r.Unacknowledged = id+4, left, records.Unsubscribed, -1
		}), uncertain)
	wantRecords(t, "records of any other key", s.query("e"), uncertain)
}

// Connection numbers are reused after a restart. A connection that ended when its node was killed
// must not get the last sent message ID of a later connection with the same number. Otherwise it
// would appear to have received messages that it never got.
func TestConnectionIDsReusedAfterRestartAreKeptApart(t *testing.T) {
	t.Parallel()
	c, dir := newClock(), t.TempDir()
	began := c.advance(time.Minute)
	id := message.IDAt(began)
	connect := func(s *testStore, from netip.AddrPort) {
		client := records.Connection{ID: 5, Address: from, Protocol: "centrifuge"}
		s.BeginMultiKey(&client, 0)
		for _, key := range []string{"a", "b"} {
			s.BeginAdditional(5, &records.Subscription{Key: key, From: id})
		}
	}
	s := startStore(t, records.Config{Dir: dir, Now: c.Now})
	connect(s, addrIPv4)
	s.close()
	c.advance(time.Minute)
	s = startStore(t, records.Config{Dir: dir, Now: c.Now})
	reconnected := c.advance(time.Minute)
	connect(s, addrIPv6)
	ended := c.advance(time.Minute)
	s.EndAll(5, &records.End{Reason: "peer_closed"}, []records.Position{{Key: "a", Sent: id + 8}, {Key: "b", Sent: id + 8}})

	killed := records.Record{
		Connection: 5, Address: addrIPv4, Protocol: "centrifuge", Began: began, After: records.AfterNothing, Unacknowledged: -1,
		// These times are estimated from the last time that the node wrote to its ALIVE file.
		AliveAt: began.Add(time.Millisecond), KilledBefore: began.Add(15 * time.Second),
	}
	later := records.Record{Connection: 5, Address: addrIPv6, Protocol: "centrifuge", Began: reconnected, After: records.AfterNothing, Ended: ended, Reason: "peer_closed", Sent: id + 8}
	wantRecords(t, "records of both connections", s.query("a"), later, killed)
	if (&killed).Continue(&later) {
		t.Error("Continue completed the record of a killed connection with a later connection")
	}
}

// Clients that are refused again and again cannot fill the disk.
func TestRefusalsAreAggregated(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := startStore(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	began := c.advance(time.Minute)
	for port := range uint16(30) {
		s.Refuse(&records.Refusal{Key: "a", Address: netip.AddrPortFrom(addrIPv4.Addr(), port), Protocol: "tcp", Token: "old", Reason: "token_refused"})
	}
	last := c.advance(3 * time.Second)
	s.Refuse(&records.Refusal{Key: "a", Address: addrIPv4, Protocol: "tcp", Token: "old", Reason: "token_refused"})
	s.Refuse(&records.Refusal{Key: "a", Address: addrIPv6, Reason: "busy"})
	first := records.Record{Address: netip.AddrPortFrom(addrIPv4.Addr(), 0), Protocol: "tcp", Token: records.TokenOf("old"), Refused: 31, Reason: "token_refused", Began: began, Ended: last, After: records.AfterNothing, Unacknowledged: -1}
	second := records.Record{Address: addrIPv6, Refused: 1, Reason: "busy", Began: last, Ended: last, After: records.AfterNothing, Unacknowledged: -1}
	sorted := cmpopts.SortSlices(func(a, b records.Record) bool { return a.Refused > b.Refused })
	options := cmp.Options{sorted, cmpopts.IgnoreFields(records.Record{}, "From"), cmpopts.EquateComparable(netip.AddrPort{})}
	want := []records.Record{first, second}
	if diff := cmp.Diff(want, s.query("a"), options); diff != "" {
		t.Errorf("pending refusals (-want +got):\n%s", diff)
	}
	for i := range 100_000 {
		s.Refuse(&records.Refusal{Key: fmt.Sprint("any", i), Address: addrIPv6, Reason: "busy"})
	}
	s.close()
	if written := s.Stats.Written.Load(); written > 1000 {
		t.Errorf("100,000 refusals for arbitrary keys wrote %d entries, want few", written)
	}
}

// The oldest records are removed first, by time and by size.
func TestOldestRecordsAreRemovedFirst(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	const limit = 4 << 20
	c, dir := newClock(), t.TempDir()
	s := startStore(t, records.Config{Dir: dir, Now: c.Now, MaxBytes: limit})
	start := c.Now()
	for i := range uint64(50) {
		for j := range uint64(5000) {
			s.Begin(&records.Connection{ID: i*5000 + j, Address: addrIPv6, Protocol: "tcp"}, &records.Subscription{Key: fmt.Sprint("k", j%100), From: message.IDAt(c.Now())})
		}
		c.advance(time.Second)
		s.query("") // a query makes the store write the pending entries
	}
	if size := dirSize(t, dir); size > limit+limit/8 || size < limit/2 {
		t.Errorf("records have %d bytes on the disk, want about records_max_bytes, %d", size, limit)
	}
	found, since := s.querySince("k1")
	if !since.After(start) || len(found) != 100 || !found[0].Began.After(found[99].Began) {
		t.Errorf("there are %d records since %s, want the newest 100, and not all since %s", len(found), since, start)
	}
	c.advance(8 * 24 * time.Hour)
	s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "new"})
	s.query("new")
	if size := dirSize(t, dir); size > limit/4 {
		t.Errorf("8 days later records have %d bytes on the disk, want few", size)
	}
}

func dirSize(t *testing.T, dir string) (size int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The store has just removed the file in the background.
		}
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return size
}

// Messages have priority: records are dropped and counted if they arrive too fast or the disk is
// full.
func TestRecordsAreDroppedAboveRateLimitOrOnFullDisk(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := startStore(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	report := func(s *testStore, n int) {
		for i := range uint64(n) {
			s.Begin(&records.Connection{ID: i, Address: addrIPv4}, &records.Subscription{Key: "a"})
		}
		s.query("a")
	}
	report(s, 200_000)
	before := s.Stats.Written.Load()
	if before < 15_000 || before > 100_000 || s.Stats.Dropped.Load()+before != 200_001 {
		t.Errorf("of 200,000 records within a moment %d are written and %d are dropped, want some of each", before, s.Stats.Dropped.Load())
	}
	c.advance(2 * time.Second)
	report(s, 20_000)
	if got := s.Stats.Written.Load() - before; got != 10_000 {
		t.Errorf("2 s later %d more are written, want 5,000 a second", got)
	}

	disk := vfs.NewMem()
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 99, TotalBytes: 1000})
	s = startStore(t, records.Config{Dir: "records", FS: disk, Now: c.Now, MinFreeBytes: 100})
	report(s, 10)
	report(s, 10)
	if s.Stats.Written.Load() != 0 || s.Stats.Dropped.Load() != 21 || strings.Count(s.log.String(), "nearly full") != 1 {
		t.Errorf("with a full disk %d records are written, %d dropped, and the log says %s", s.Stats.Written.Load(), s.Stats.Dropped.Load(), s.log)
	}
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 100, TotalBytes: 1000})
	report(s, 10)
	if s.Stats.Written.Load() != 10 {
		t.Errorf("with free space again, %d of 10 records are written", s.Stats.Written.Load())
	}
}

// The store opens and records new connections even if its files are damaged.
func TestStoreOpensWithDamagedFiles(t *testing.T) {
	t.Parallel()
	c := newClock()
	intactDir := t.TempDir()
	s := startStore(t, records.Config{Dir: intactDir, Now: c.Now, MaxBytes: 16 << 20})
	for i := range uint64(30_000) {
		s.Begin(&records.Connection{ID: i, Address: addrIPv6}, &records.Subscription{Key: "a"})
		if i%5000 == 0 {
			c.advance(time.Second)
			s.query("")
		}
	}
	s.close()
	entries, err := os.ReadDir(intactDir)
	if err != nil || len(entries) < 3 {
		t.Fatalf("there are %d files, want a table, a log and a lock; %v", len(entries), err)
	}
	for name, damage := range map[string]func(content []byte) []byte{
		"a byte is wrong":    func(b []byte) []byte { b[len(b)/2]++; return b },
		"the end is missing": func(b []byte) []byte { return b[:len(b)-5] },
		"half is missing":    func(b []byte) []byte { return b[:len(b)/2] },
		"empty file":         func([]byte) []byte { return nil },
		"zeros":              func(b []byte) []byte { clear(b); return b },
		"zeros at the end":   func(b []byte) []byte { return append(b, make([]byte, 5000)...) },
		"text":               func([]byte) []byte { return []byte("hello\n") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for _, e := range entries {
				content, err := os.ReadFile(filepath.Join(intactDir, e.Name()))
				if err == nil && len(content) > 0 {
					content = damage(content)
				}
				if err == nil {
					err = os.WriteFile(filepath.Join(dir, e.Name()), content, 0o600)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			s := startStore(t, records.Config{Dir: dir, Now: c.Now})
			s.query("a")
			s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "b"})
			if got := s.query("b"); len(got) != 1 {
				t.Errorf("a new connection has %d records, want 1; the log says %s", len(got), s.log)
			}
		})
	}
}

// If the directory cannot be used, the store keeps records in memory and logs a warning.
func TestUnusableDirectoryFallsBackToMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	startStore(t, records.Config{Dir: filepath.Join(dir, "records")})
	for _, dir := range []string{filepath.Join(dir, "records"), filepath.Join(file, "records")} {
		s := startStore(t, records.Config{Dir: dir})
		s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "b"})
		if got := s.query("b"); len(got) != 1 || strings.Count(s.log.String(), "in memory only") != 1 {
			t.Errorf("with %s there are %d records, want 1, and the log says %s", dir, len(got), s.log)
		}
	}
}

// After a rollback, the files of the newer version are kept until they expire or their space is
// needed. Files that do not belong to the store are never removed.
func TestFilesOfOtherVersionsAreRemovedLikeOwnFiles(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	c, dir := newClock(), t.TempDir()
	create := func(name string, age time.Duration) {
		t.Helper()
		path, modified := filepath.Join(dir, name), c.Now().Add(-age)
		if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, modified, modified); err != nil {
			t.Fatal(err)
		}
	}
	wantFiles := func(when string, want ...string) {
		t.Helper()
		got, err := fs.Glob(os.DirFS(dir), "[^1]*-*")
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("files %s: %v (-want +got):\n%s", when, err, diff)
		}
	}
	create("2-10.table", 8*day)
	create("2-20.table", 6*day)
	create("2-90.table", 2*day)
	create("2-100.index", day)
	create("my-notes.log", 100*day)

	s := startStore(t, records.Config{Dir: dir, Now: c.Now, Retention: 7 * day})
	wantFiles("after the start", "2-100.index", "2-20.table", "2-90.table", "my-notes.log")
	c.advance(2 * day)
	s.query("a") // A query makes the store remove expired files.
	wantFiles("two days later", "2-100.index", "2-90.table", "my-notes.log")
	s.close()
	startStore(t, records.Config{Dir: dir, Now: c.Now, Retention: 7 * day, MaxBytes: 3 << 19})
	wantFiles("with room for one of them", "2-100.index", "my-notes.log")
}

func TestOnlyAnOpenSubscriptionToTheKeyIsContinued(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]records.Record{
		"ended": {Ended: newClock().Now()}, "refused": {Refused: 1}, "perhaps of another key": {IsKeyUncertain: true},
	} {
		if r.Continue(&records.Record{Open: true}) || r.Open {
			t.Errorf("Continue has completed a record that is %s", name)
		}
	}
}
