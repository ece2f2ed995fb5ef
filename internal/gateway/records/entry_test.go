package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/testkit/testenv"
	"gopush/internal/testkit/vary"
)

// FuzzParse checks that parsing arbitrary bytes terminates, and that a parsed entry survives being
// encoded and parsed again.
func FuzzParse(f *testing.F) {
	at := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC).UnixMilli()
	for _, e := range []entry{
		{name: 7, kind: kindBegin, connection: 1<<40 - 1, at: at, protocol: 2, token: 9, address: netip.MustParseAddrPort("[2001:db8::1]:80"), startID: idAt(at) - 400, flags: flagResumed | flagProxied},
		{name: 7, kind: kindBegin, at: at, address: netip.MustParseAddrPort("192.0.2.1:80")},
		{name: 7, kind: kindAdditional, at: at, startID: 1},
		{name: 7, kind: kindEnd, at: at, reason: 3, connectedSeconds: 70, sent: idAt(at), confirmed: idAt(at) - 4, unsent: 1, unacknowledged: -1, flags: flagSkipped},
		{name: 7, kind: kindRefusal, at: at, count: 3, spanMillis: 59_000},
		{name: 7, kind: kindBegin, at: at, user: "42"},
		{name: 7, kind: kindBegin, at: at, user: "42", device: "phone"},
		{name: 7, kind: kindBegin, at: at, device: "phone"},
		{name: 7, kind: kindAdditional, at: at, device: "phone"},
		{name: 7, kind: kindRefusal, at: at, count: 1, user: "42"},
		{name: 7, kind: kindRead, at: at, user: "42", startID: idAt(at) - 400, sent: idAt(at)},
		{name: nameNode, kind: kindNodeStart, at: at},
	} {
		f.Add(e.append(nil))
	}
	vary.Fuzz(f, 4000, func(t *testing.T, b []byte) {
		first, _, err := splitEntry(b)
		if err != nil {
			return
		}
		subscriber := string(subscriberOf(first))
		e, err := parseEntry(first)
		if err != nil {
			return
		}
		if e.kind != kindRefusal && subscriber != e.user {
			t.Fatalf("subscriberOf %+v = %q", e, subscriber)
		}
		e.positionOf(7)
		encoded, _, err := splitEntry(e.append(nil))
		if err != nil {
			t.Fatalf("%+v is written as %x, which cannot be split", e, e.append(nil))
		}
		if e.startID == 0 {
			e.flags |= flagNoStartID // The encoder always sets this flag, but the input may lack it.
		}
		got, err := parseEntry(encoded)
		if err != nil || fmt.Sprint(got) != fmt.Sprint(e) {
			t.Fatalf("%+v is read again as %+v, %v", e, got, err)
		}
	})
}

// FuzzFiles reads logs and tables with any content.
func FuzzFiles(f *testing.F) {
	var entries []byte
	for i := range uint64(300) {
		entries = (&entry{name: 5 + i/10, connection: i}).append(entries)
	}
	log := appendBlock(nil, entries)
	table, err := buildTable(log)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(log, true)
	f.Add(table, true)
	f.Add(entries, false)
	vary.Fuzz(f, 100, func(t *testing.T, content []byte, isComplete bool) {
		if !isComplete { // wrap the content in a block with a valid checksum
			content = appendBlock(nil, content)
		}
		disk := vfs.NewMem()
		for _, target := range []file{{createdAt: 1}, {createdAt: 1, isTable: true}} {
			target.size = int64(len(content))
			w, err := disk.Create(target.name(), vfs.WriteCategoryUnspecified)
			if err == nil {
				_, err = w.Write(slices.Clone(content))
			}
			if err = errors.Join(err, w.Close()); err != nil {
				t.Fatal(err)
			}
			_ = target.find(disk, "", []uint64{0, 6, 7}, new(filter), func(b []byte) { _, _ = parseEntry(b) })
		}
		if table, err := buildTable(content[:intactLength(content)]); err == nil && len(table)%blockSize != 0 {
			t.Fatalf("a table has %d bytes", len(table))
		}
	})
}

// A table file contains all entries of the log file that it was built from, and keeps the order of
// the entries of each key.
func TestTableContainsAllEntriesOfItsLog(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	disk := vfs.NewMem()
	var log []byte
	want := map[uint64][]uint64{}
	for i := range uint64(20_000) {
		name := 5 + random.Uint64N(1<<random.IntN(12))*3
		want[name] = append(want[name], i)
		log = appendBlock(log, (&entry{name: name, connection: i}).append(nil))
	}
	table, err := buildTable(log)
	if err != nil {
		t.Fatal(err)
	}
	f := directory{fs: disk}
	target := file{isTable: true, size: int64(len(table))}
	if err := f.create(target.name(), table); err != nil {
		t.Fatal(err)
	}
	for name := range uint64(13_000 / 7) {
		name *= 7
		var got []uint64
		err := target.find(disk, "", []uint64{name}, new(filter), func(b []byte) {
			e, _ := parseEntry(b)
			got = append(got, e.connection)
		})
		if err != nil || !slices.Equal(got, want[name]) {
			t.Fatalf("name %d has %v, %v, want %v", name, got, err, want[name])
		}
	}
}

// The records of a million connections need at most 100 MB, and those of a million additional keys
// 40 MB.
func TestRecordsAreSmall(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	const connections, keys = 20_000, 50
	singleKey, multiKey := openStore(t), openStore(t)
	clients := make([]Connection, connections)
	for i := range clients {
		clients[i] = Connection{ID: 1<<32 | random.Uint64N(1<<32), Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)}), 40000), Protocol: "websocket"}
		if i%3 == 0 {
			clients[i].Address = netip.AddrPortFrom(netip.AddrFrom16([16]byte{32, 1, byte(i >> 8), byte(i)}), 40000)
		}
	}
	ago := func(limit time.Duration) int64 {
		return idAt(time.Now().Add(-time.Duration(random.Int64N(int64(limit)))).UnixMilli())
	}
	end := &End{Reason: "heartbeat_timeout", Duration: time.Hour, Unacknowledged: 300}
	for i := range clients {
		singleKey.disableRateLimit()
		key := fmt.Sprint("user", i)
		singleKey.Begin(&clients[i], &Subscription{Key: key, Token: 77777, Resumed: true, From: ago(24 * time.Hour)})
		singleKey.End(clients[i].ID, end, Position{Key: key, Sent: ago(time.Hour)})
	}
	for i := range clients[:connections/keys] {
		multiKey.disableRateLimit()
		multiKey.BeginMultiKey(&clients[i], 7)
		at := make([]Position, keys)
		for j := range at {
			at[j] = Position{Key: fmt.Sprint("room", i, j), Sent: ago(time.Hour)}
			multiKey.BeginAdditional(clients[i].ID, &Subscription{Key: at[j].Key, Resumed: true, From: ago(24 * time.Hour)})
		}
		multiKey.EndAll(clients[i].ID, end, at)
	}
	for what, s := range map[string]*Store{"connections": singleKey, "keys": multiKey} {
		limit := map[string]int{"connections": 100, "keys": 40}[what]
		log := appendBlock(nil, s.pending)
		table, err := buildTable(log)
		if err != nil {
			t.Fatal(err)
		}
		bytesEach := len(table) / connections
		t.Logf("%s: %d bytes each", what, bytesEach)
		if bytesEach > limit {
			t.Errorf("a million %s are %d MB, want at most %d", what, bytesEach, limit)
		}
		if bytes.Equal(table, log) {
			t.Error("the table equals its log")
		}
	}
}

func openStore(t *testing.T) *Store {
	t.Helper()
	s := Open(Config{Retention: time.Hour, MaxBytes: 1 << 30})
	t.Cleanup(s.Close)
	return s
}

func (s *Store) disableRateLimit() { s.tokens = 1 << 40 }

// BenchmarkConnection measures the cost of recording one subscription and its end, including the
// background writes.
func BenchmarkConnection(b *testing.B) {
	s := Open(Config{Dir: b.TempDir(), Retention: time.Hour, MaxBytes: 1 << 30})
	ctx, stop := context.WithCancel(b.Context())
	ended := make(chan struct{})
	go func() {
		s.Run(ctx)
		close(ended)
	}()
	client := Connection{Address: netip.MustParseAddrPort("192.0.2.1:80"), Protocol: "websocket"}
	b.ReportAllocs()
	for i := range b.N {
		s.mu.Lock()
		s.disableRateLimit()
		s.mu.Unlock()
		client.ID = uint64(i) % (1 << 40)
		s.Begin(&client, &Subscription{Key: "user-17", Token: 5, From: 1797908711204})
		s.End(client.ID, &End{Reason: "peer_closed", Duration: time.Hour}, Position{Key: "user-17", Sent: 1797908711204})
	}
	stop()
	<-ended
}

// A crash can cut an entry anywhere. The missing fields must not be read as zero.
func TestEntryWithoutItsLastBytesIsDamaged(t *testing.T) {
	t.Parallel()
	const at = 1_800_000_000_000
	for _, e := range []entry{
		{kind: kindBegin, at: at, address: netip.MustParseAddrPort("192.0.2.1:80"), startID: 1},
		{kind: kindAdditional, at: at, startID: 1},
		{kind: kindEnd, at: at, connectedSeconds: 700, sent: 1, flags: flagIdle, idleSeconds: 700},
		{kind: kindRead, at: at, startID: 1, sent: 1},
	} {
		whole, _, err := splitEntry(e.append(nil))
		if err != nil {
			t.Fatal(err)
		}
		for size := range len(whole) {
			if got, err := parseEntry(whole[:size]); err == nil {
				t.Errorf("%d of the %d bytes of %+v are read as %+v", size, len(whole), e, got)
			}
		}
	}
}
