package records_test

import (
	"encoding/hex"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"gopush/internal/gateway/records"
)

// logWithoutUsers is a log file that version 37447db wrote. A client subscribed to the key "a" with
// the token "t1", received a message and left. Then a client with the token "wrong" was refused.
const logWithoutUsers = "000000370bfa097115000000000000000044000000000001a2b0e94b700020ca978112ca1bbdca400022d1539501a2b0e94b8a0128532dea047f000001e20c" +
	"0000001ef43d33ae1dca978112ca1bbdca420022d1539501a2b0e94cbd02000001a7bdf20200" +
	"00000024ae69844923ca978112ca1bbdca43000000000001a2b0e94dea0e01018810ad58047f000001e21a00"

func TestRecordsWithoutUsersOpenWhole(t *testing.T) {
	t.Parallel()
	dir, at := t.TempDir(), func(ms int64) time.Time { return time.UnixMilli(1798264400000 + ms).UTC() }
	log, err := hex.DecodeString(logWithoutUsers)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "1-1798264409166.log"), log, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := startStore(t, records.Config{Dir: dir, Now: (&fakeClock{now: at(60_000)}).Now})
	wantRecords(t, "the records of the earlier version", s.query("a"),
		records.Record{
			Address: netip.MustParseAddrPort("127.0.0.1:57882"), Protocol: "tcp", Began: at(9578), Ended: at(9578), After: records.AfterNothing,
			Token: records.TokenOf("wrong"), Refused: 1, Reason: "token_refused", Unacknowledged: -1,
		},
		records.Record{
			Connection: 0x22d15395, Address: netip.MustParseAddrPort("127.0.0.1:57868"), Protocol: "tcp", Began: at(8970), Ended: at(9277), After: records.AfterNothing,
			Token: 0x28532dea, Reason: "peer_closed", Sent: 17982644089735036,
		})
}

func TestUsersAreRecorded(t *testing.T) {
	t.Parallel()
	long, seen := strings.Repeat("é", 5000), map[string]bool{}
	for _, user := range []string{"42", "a/b \"c\"\n", "\xff", "\xfe", strings.Repeat("x", 255), long + "1", long + "2"} {
		want := records.UserOf(user)
		if seen[want] || !utf8.ValidString(want) || records.UserOf(want) != want {
			t.Errorf("UserOf(%.20q) = %q, which is not unique, valid and stable", user, want)
		}
		seen[want] = true
		cfg := records.Config{Dir: t.TempDir(), Now: newClock().Now}
		s := startStore(t, cfg)
		c := &records.Connection{ID: 1, Address: addrIPv6, Protocol: "centrifuge", User: user}
		s.Begin(c, &records.Subscription{Key: "a"})
		c.ID = 2
		s.BeginMultiKey(c, 0)
		s.BeginAdditional(c.ID, &records.Subscription{Key: "a"})
		s.Refuse(&records.Refusal{Key: "a", User: user, Reason: records.NamespaceRefused})
		s.AddRead(c, "a", 20, 10)
		s.close()

		s = startStore(t, cfg)
		found := s.query("a")
		if len(found) != 3 || found[0].User != want || found[1].User != want || found[2].User != want {
			t.Errorf("the records are %+v, want three of the user %q", found, want)
		}
		reads, err := s.FindReads(t.Context(), records.Query{Key: "a", Limit: 10})
		wantRead := records.Read{Time: cfg.Now(), Connection: 2, Address: addrIPv6, Protocol: "centrifuge", User: want, First: 10, Last: 20}
		if err != nil || len(reads) != 1 || reads[0] != wantRead {
			t.Errorf("FindReads() = %+v, %v, want %+v", reads, err, wantRead)
		}
	}
}

func TestDevicesAreRecorded(t *testing.T) {
	t.Parallel()
	device := strings.Repeat("é", 64)
	for _, user := range []string{"", strings.Repeat("x", 255)} {
		s := startStore(t, records.Config{Now: newClock().Now})
		c := &records.Connection{ID: 1, Address: addrIPv6, User: user}
		s.Begin(c, &records.Subscription{Key: "a", Device: device})
		s.BeginMultiKey(c, 0)
		s.BeginAdditional(c.ID, &records.Subscription{Key: "b", Device: "other"})
		s.BeginAdditional(c.ID, &records.Subscription{Key: "c"})
		for key, want := range map[string]string{"a": device, "b": "other", "c": ""} {
			if found := s.query(key); len(found) != 1 || found[0].Device != want || found[0].User != user {
				t.Errorf("the records of %q are %+v, want one with the device %q", key, found, want)
			}
		}
	}
}

func TestManyReadsDoNotKeepConnectionsFromBeingRecorded(t *testing.T) {
	t.Parallel()
	s := startStore(t, records.Config{Now: newClock().Now})
	c := &records.Connection{ID: 1, User: "42"}
	for range 60_000 {
		s.AddRead(c, "a", 1, 2)
	}
	s.Begin(c, &records.Subscription{Key: "a"})
	if found := s.query("a"); len(found) != 1 || s.Stats.Dropped.Load() == 0 {
		t.Errorf("%d records were found and %d dropped, want the connection and some dropped reads", len(found), s.Stats.Dropped.Load())
	}
}

func TestQueryForOneUserLeavesOutOtherSubscriptions(t *testing.T) {
	t.Parallel()
	s := startStore(t, records.Config{})
	for i, user := range []string{"ada", "bob", "ada", "bob", "ada", "bob"} {
		c := &records.Connection{ID: uint64(i + 1), User: user}
		s.AddRead(c, "a", 4, 8)
		if i < 2 {
			s.Begin(c, &records.Subscription{Key: "a"})
			s.End(c.ID, &records.End{Reason: "peer_closed"}, records.Position{Key: "a"})
			continue
		}
		// The entry for a further key has no user. The last two connections stay open.
		s.BeginMultiKey(c, 0)
		s.BeginAdditional(c.ID, &records.Subscription{Key: "a"})
		if i < 4 {
			s.EndAll(c.ID, &records.End{Reason: "peer_closed"}, nil)
		}
	}
	s.Refuse(&records.Refusal{Key: "a", User: "bob", Reason: "busy"})

	q := records.Query{Key: "a", User: "ada", Limit: 4}
	found, _, err := s.Find(t.Context(), q, func(connection uint64) bool { return connection == 5 })
	var got []uint64
	for _, r := range found {
		got = append(got, r.Connection)
	}
	if slices.Sort(got); !slices.Equal(got, []uint64{0, 1, 3, 5}) || err != nil {
		t.Errorf("Find() returns the connections %v and %v, want the refusal and the connections 1, 3 and 5", got, err)
	}
	if reads, err := s.FindReads(t.Context(), q); len(reads) != 3 || err != nil {
		t.Errorf("FindReads() = %+v, %v, want the three reads of the user", reads, err)
	}
}
