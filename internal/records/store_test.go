package records_test

import (
	"bytes"
	"context"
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

	"gopush/internal/message"
	"gopush/internal/records"
)

// clock is a fake clock.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func newClock() *clock { return &clock{now: time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)} }

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// pass moves the clock, and returns the new time.
func (c *clock) pass(d time.Duration) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
	return c.now
}

// running is a running store and its log output.
type running struct {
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

func run(t *testing.T, cfg records.Config) *running {
	t.Helper()
	r := &running{t: t, log: new(lockedBuffer)}
	cfg.Log = slog.New(slog.NewTextHandler(r.log, nil))
	if cfg.Keep == 0 {
		cfg.Keep = 7 * 24 * time.Hour
	}
	if cfg.MaxBytes == 0 {
		cfg.MaxBytes = 1 << 30
	}
	r.Store = records.Open(cfg)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	r.close = func() {
		stop()
		running.Wait()
	}
	t.Cleanup(r.close)
	return r
}

func (r *running) of(key string) []records.Record {
	r.t.Helper()
	found, _ := r.since(key)
	return found
}

func (r *running) since(key string) ([]records.Record, time.Time) {
	r.t.Helper()
	found, since, err := r.Of(r.t.Context(), key, 100, func(uint64) bool { return false })
	if err != nil {
		r.t.Fatalf("Of(%q) fails: %v", key, err)
	}
	return found, since
}

func expect(t *testing.T, what string, got []records.Record, want ...records.Record) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(records.Record{}, "From"), cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

var (
	four = netip.MustParseAddrPort("198.51.100.23:51922")
	six  = netip.MustParseAddrPort("[2001:db8::17]:443")
)

// A record is readable immediately, on disk and in memory. On disk it also survives a restart.
func TestBothHalvesAreRemembered(t *testing.T) {
	t.Parallel()
	for name, dir := range map[string]string{"disk": t.TempDir(), "memory": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newClock()
			s := run(t, records.Config{Dir: dir, Now: c.Now})
			began := c.pass(time.Minute)
			id := message.MidAt(began)
			s.Begin(&records.Connection{ID: 7<<32 | 9, Address: four, Proxied: true, Speaks: "websocket"}, &records.Subscription{Key: "a", Token: 0xcafe, Resumed: true, From: id})
			first := records.Record{
				Connection: 7<<32 | 9, Address: four, Proxied: true, Speaks: "websocket", Token: 0xcafe, Began: began, After: id, Unacknowledged: -1,
			}
			expect(t, "after its beginning a connection is", s.of("a"), first)
			ended := c.pass(time.Hour)
			s.End(7<<32|9, &records.End{Reason: "slow", Lasted: time.Hour, Unsent: 3, Unacknowledged: 412, Skipped: true}, records.Position{Key: "a", Sent: id + 8, Confirmed: id + 4})
			first.Ended, first.Reason, first.Unsent, first.Unacknowledged, first.Skipped, first.Sent, first.Confirmed = ended, "slow", 3, 412, true, id+8, id+4
			expect(t, "after its end a connection is", s.of("a"), first)

			c.pass(time.Second)
			second := records.Record{Connection: 8, Address: six, Speaks: "tcp", Began: c.Now(), After: records.AfterNothing, Unacknowledged: -1}
			s.Begin(&records.Connection{ID: 8, Address: six, Speaks: "tcp"}, &records.Subscription{Key: "a", From: id + 8})
			third := second
			third.Connection, third.After, third.Began = 9, records.AfterAll, c.pass(time.Second)
			s.Begin(&records.Connection{ID: 9, Address: six, Speaks: "tcp"}, &records.Subscription{Key: "a", Resumed: true})
			expect(t, "three connections are", s.of("a"), third, second, first)
			expect(t, "another key has", s.of("b"))
			if s.close(); dir == "" {
				return
			}
			second.GoneBy = c.pass(time.Minute)
			third.GoneBy = second.GoneBy
			s = run(t, records.Config{Dir: dir, Now: c.Now})
			expect(t, "after a restart they are", s.of("a"), third, second, first)
			if got := s.log.String(); got != "" {
				t.Errorf("a restart logs %s", got)
			}
		})
	}
}

// A connection with several keys stores its address once, and a position for each key.
func TestKeysOfAConnection(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := run(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	began := c.pass(time.Minute)
	id := message.MidAt(began)
	client := records.Connection{ID: 5, Address: four, Speaks: "centrifuge"}
	s.Begin(&client, &records.Subscription{Key: "a", From: id})
	s.Share(&client, 6)
	for _, key := range []string{"b", "c", "d", ""} {
		s.BeginFurther(5, &records.Subscription{Key: key, From: id, Resumed: key == "c"})
	}
	left := c.pass(time.Minute)
	s.End(5, &records.End{Reason: records.Unsubscribed, Unacknowledged: -1}, records.Position{Key: "d", Sent: id + 4})
	ended := c.pass(time.Minute)
	s.EndAll(5, &records.End{Reason: "peer_closed", Unacknowledged: 1}, []records.Position{{Key: "a", Sent: id + 8}, {Key: "b", Sent: id}, {Key: "c", Sent: id + 12}})

	want := records.Record{
		Connection: 5, Address: four, Speaks: "centrifuge", Began: began, After: records.AfterNothing, Ended: ended, Reason: "peer_closed", Unacknowledged: 1, Token: 6,
	}
	perhaps := want
	perhaps.Perhaps = true
	with := func(change func(*records.Record)) records.Record {
		r := want
		change(&r)
		return r
	}
	expect(t, "the first key has", s.of("a"), with(func(r *records.Record) { r.Sent, r.Token = id+8, 0 }))
	expect(t, "a key without messages has", s.of("b"), want)
	expect(t, "a key that resumed has", s.of("c"), with(func(r *records.Record) { r.Sent, r.After = id+12, id }))
	expect(t, "a key that was left has", s.of("d"),
		with(func(r *records.Record) {
			r.Sent, r.Ended, r.Reason, r.Unacknowledged = id+4, left, records.Unsubscribed, -1
		}), perhaps)
	expect(t, "any other key has", s.of("e"), perhaps)
}

// Connection numbers are reused after a restart. A connection that ended when its node was killed
// must not get the position of a later connection with the same number. Otherwise it would appear
// to have received messages that it never got.
func TestNumbersOfConnectionsComeAgain(t *testing.T) {
	t.Parallel()
	c, dir := newClock(), t.TempDir()
	began := c.pass(time.Minute)
	id := message.MidAt(began)
	connect := func(s *running, from netip.AddrPort) {
		client := records.Connection{ID: 5, Address: from, Speaks: "centrifuge"}
		s.Share(&client, 0)
		for _, key := range []string{"a", "b"} {
			s.BeginFurther(5, &records.Subscription{Key: key, From: id})
		}
	}
	s := run(t, records.Config{Dir: dir, Now: c.Now})
	connect(s, four)
	s.close()
	c.pass(time.Minute)
	s = run(t, records.Config{Dir: dir, Now: c.Now})
	again := c.pass(time.Minute)
	connect(s, six)
	ended := c.pass(time.Minute)
	s.EndAll(5, &records.End{Reason: "peer_closed"}, []records.Position{{Key: "a", Sent: id + 8}, {Key: "b", Sent: id + 8}})

	killed := records.Record{
		Connection: 5, Address: four, Speaks: "centrifuge", Began: began, After: records.AfterNothing, Unacknowledged: -1,
		// derived from the node's last sign of life
		AliveAt: began.Add(time.Millisecond), GoneBy: began.Add(15 * time.Second),
	}
	later := records.Record{Connection: 5, Address: six, Speaks: "centrifuge", Began: again, After: records.AfterNothing, Ended: ended, Reason: "peer_closed", Sent: id + 8}
	expect(t, "the two connections are", s.of("a"), later, killed)
	if (&killed).Continue(&later) {
		t.Error("a connection that was killed goes on as another one")
	}
}

// Clients that are refused again and again cannot fill the disk.
func TestRefusalsAreCountedTogether(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := run(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	began := c.pass(time.Minute)
	for port := range uint16(30) {
		s.Refuse(&records.Refusal{Key: "a", Address: netip.AddrPortFrom(four.Addr(), port), Speaks: "tcp", Token: "old", Reason: "token_refused"})
	}
	last := c.pass(3 * time.Second)
	s.Refuse(&records.Refusal{Key: "a", Address: four, Speaks: "tcp", Token: "old", Reason: "token_refused"})
	s.Refuse(&records.Refusal{Key: "a", Address: six, Reason: "busy"})
	first := records.Record{Address: netip.AddrPortFrom(four.Addr(), 0), Speaks: "tcp", Token: records.TokenOf("old"), Refused: 31, Reason: "token_refused", Began: began, Ended: last, After: records.AfterNothing, Unacknowledged: -1}
	second := records.Record{Address: six, Refused: 1, Reason: "busy", Began: last, Ended: last, After: records.AfterNothing, Unacknowledged: -1}
	sorted := cmpopts.SortSlices(func(a, b records.Record) bool { return a.Refused > b.Refused })
	options := cmp.Options{sorted, cmpopts.IgnoreFields(records.Record{}, "From"), cmpopts.EquateComparable(netip.AddrPort{})}
	want := []records.Record{first, second}
	if diff := cmp.Diff(want, s.of("a"), options); diff != "" {
		t.Errorf("while they are counted, refusals are (-want +got):\n%s", diff)
	}
	for i := range 100_000 {
		s.Refuse(&records.Refusal{Key: fmt.Sprint("any", i), Address: six, Reason: "busy"})
	}
	s.close()
	if written := s.Stats.Written.Load(); written > 1000 {
		t.Errorf("100,000 refusals for keys that nobody has are %d entries, want few", written)
	}
}

// The oldest records are removed first, by time and by size.
func TestTheOldestAreRemoved(t *testing.T) {
	t.Parallel()
	const most = 4 << 20
	c, dir := newClock(), t.TempDir()
	s := run(t, records.Config{Dir: dir, Now: c.Now, MaxBytes: most})
	start := c.Now()
	for i := range uint64(50) {
		for j := range uint64(5000) {
			s.Begin(&records.Connection{ID: i*5000 + j, Address: six, Speaks: "tcp"}, &records.Subscription{Key: fmt.Sprint("k", j%100), From: message.MidAt(c.Now())})
		}
		c.pass(time.Second)
		s.of("") // flushes the pending entries
	}
	if size := sizeOf(t, dir); size > most+most/8 || size < most/2 {
		t.Errorf("records have %d bytes on the disk, want about records_max_bytes, %d", size, most)
	}
	found, since := s.since("k1")
	if !since.After(start) || len(found) != 100 || !found[0].Began.After(found[99].Began) {
		t.Errorf("there are %d records since %s, want the newest 100, and not all since %s", len(found), since, start)
	}
	c.pass(8 * 24 * time.Hour)
	s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "new"})
	s.of("new")
	if size := sizeOf(t, dir); size > most/4 {
		t.Errorf("8 days later records have %d bytes on the disk, want few", size)
	}
}

func sizeOf(t *testing.T, dir string) (size int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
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
func TestRecordsAreDropped(t *testing.T) {
	t.Parallel()
	c := newClock()
	s := run(t, records.Config{Dir: t.TempDir(), Now: c.Now})
	report := func(s *running, n int) {
		for i := range uint64(n) {
			s.Begin(&records.Connection{ID: i, Address: four}, &records.Subscription{Key: "a"})
		}
		s.of("a")
	}
	report(s, 200_000)
	before := s.Stats.Written.Load()
	if before < 15_000 || before > 100_000 || s.Stats.Dropped.Load()+before != 200_001 {
		t.Errorf("of 200,000 records within a moment %d are written and %d are dropped, want some of each", before, s.Stats.Dropped.Load())
	}
	c.pass(2 * time.Second)
	report(s, 20_000)
	if got := s.Stats.Written.Load() - before; got != 10_000 {
		t.Errorf("2 s later %d more are written, want 5,000 a second", got)
	}

	disk := vfs.NewMem()
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 99, TotalBytes: 1000})
	s = run(t, records.Config{Dir: "records", FS: disk, Now: c.Now, MinFreeBytes: 100})
	report(s, 10)
	report(s, 10)
	if s.Stats.Written.Load() != 0 || s.Stats.Dropped.Load() != 21 || strings.Count(s.log.String(), "nearly full") != 1 {
		t.Errorf("with a full disk %d records are written, %d dropped, and the log says %s", s.Stats.Written.Load(), s.Stats.Dropped.Load(), s.log)
	}
	disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 100, TotalBytes: 1000})
	if report(s, 10); s.Stats.Written.Load() != 10 {
		t.Errorf("when there is room again %d of 10 records are written", s.Stats.Written.Load())
	}
}

// The store opens and records new connections even if its files are damaged.
func TestDamagedFilesKeepNobodyFromStarting(t *testing.T) {
	t.Parallel()
	c := newClock()
	whole := t.TempDir()
	s := run(t, records.Config{Dir: whole, Now: c.Now, MaxBytes: 16 << 20})
	for i := range uint64(30_000) {
		s.Begin(&records.Connection{ID: i, Address: six}, &records.Subscription{Key: "a"})
		if i%5000 == 0 {
			c.pass(time.Second)
			s.of("")
		}
	}
	s.close()
	entries, err := os.ReadDir(whole)
	if err != nil || len(entries) < 3 {
		t.Fatalf("there are %d files, want a table, a log and a lock; %v", len(entries), err)
	}
	for name, damage := range map[string]func(content []byte) []byte{
		"a byte is wrong":    func(b []byte) []byte { b[len(b)/2]++; return b },
		"the end is missing": func(b []byte) []byte { return b[:len(b)-5] },
		"half is missing":    func(b []byte) []byte { return b[:len(b)/2] },
		"all is missing":     func([]byte) []byte { return nil },
		"zeros":              func(b []byte) []byte { clear(b); return b },
		"zeros at the end":   func(b []byte) []byte { return append(b, make([]byte, 5000)...) },
		"text":               func([]byte) []byte { return []byte("hello\n") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for _, e := range entries {
				content, err := os.ReadFile(filepath.Join(whole, e.Name()))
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
			s := run(t, records.Config{Dir: dir, Now: c.Now})
			s.of("a")
			s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "b"})
			if got := s.of("b"); len(got) != 1 {
				t.Errorf("a new connection has %d records, want 1; the log says %s", len(got), s.log)
			}
		})
	}
}

// If the directory cannot be used, the store keeps records in memory and logs a warning.
func TestTheFolderMayBeOfNoUse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, records.Config{Dir: filepath.Join(dir, "records")})
	for _, dir := range []string{filepath.Join(dir, "records"), filepath.Join(file, "records")} {
		s := run(t, records.Config{Dir: dir})
		s.Begin(&records.Connection{ID: 1}, &records.Subscription{Key: "b"})
		if got := s.of("b"); len(got) != 1 || strings.Count(s.log.String(), "in memory only") != 1 {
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

	s := run(t, records.Config{Dir: dir, Now: c.Now, Keep: 7 * day})
	wantFiles("after the start", "2-100.index", "2-20.table", "2-90.table", "my-notes.log")
	c.pass(2 * day)
	s.of("a") // A query makes the store remove expired files.
	wantFiles("two days later", "2-100.index", "2-90.table", "my-notes.log")
	s.close()
	run(t, records.Config{Dir: dir, Now: c.Now, Keep: 7 * day, MaxBytes: 3 << 19})
	wantFiles("with room for one of them", "2-100.index", "my-notes.log")
}
