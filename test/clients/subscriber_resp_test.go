package clients

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

func TestSubscribeCommandForms(t *testing.T) {
	tests := []struct {
		name string
		args []string
		want string // the expected "msg" field for the payload {"a": "b c"}
	}{
		{"lower case", []string{"sub", "k", "30"}, `"{\"a\": \"b c\"}"`},
		{"upper case", []string{"SUB", "k", "30"}, `"{\"a\": \"b c\"}"`},
		{"mixed case", []string{"sUb", "k", "30"}, `"{\"a\": \"b c\"}"`},
		{"a token", []string{"sub", "k", "30", "token"}, `"{\"a\": \"b c\"}"`},
		{"an empty token", []string{"sub", "k", "30", ""}, `"{\"a\": \"b c\"}"`},
		{"an empty version", []string{"sub", "k", "30", "", ""}, `"{\"a\": \"b c\"}"`},
		{"an empty mid", []string{"sub", "k", "30", "", "", ""}, `"{\"a\": \"b c\"}"`},
		{"a version", []string{"sub", "k", "30", "token", "1"}, `{"a":"b c"}`},
		{"any version", []string{"sub", "k", "30", "", "1.0-beta"}, `{"a":"b c"}`},
		{"a version and an empty mid", []string{"sub", "k", "30", "", "1", ""}, `{"a":"b c"}`},
		{"the longest heartbeat", []string{"sub", "k", "86400", "", "1"}, `{"a":"b c"}`},
		{"a heartbeat with leading zeros", []string{"sub", "k", "0045", "", "1"}, `{"a":"b c"}`},
		{"a key with spaces", []string{"sub", " a key  with spaces ", "30", "", "1"}, `{"a":"b c"}`},
		{"a key with punctuation", []string{"sub", `?a=b&c/../%2F#"'\{$*3`, "30", "", "1"}, `{"a":"b c"}`},
		{"a key of dots", []string{"sub", "..", "30", "", "1"}, `{"a":"b c"}`},
		{"a key in other scripts", []string{"sub", "žluťoučký-馬-🐎-ключ", "30", "", "1"}, `{"a":"b c"}`},
		{"a key of 255 bytes", []string{"sub", strings.Repeat("é", 127) + "k", "30", "", "1"}, `{"a":"b c"}`},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				p := testkit.Dial(t, n.Public[0])
				p.Send(testkit.EncodeCommand(tt.args...))
				p.Expect("+h\r\n")
				n.WithT(t).Push(url.PathEscape(tt.args[1]), `{"a": "b c"}`, "?expire=0")
				got := p.ReadMessage()
				id := testkit.ParseMessage(t, got).ID
				if want := fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0}`, tt.want, id); got != want {
					t.Fatalf("got %s, want %s", got, want)
				}
				if id%4 != 0 || id <= 0 {
					t.Fatalf("ID %d, want a positive multiple of 4", id)
				}
			})
		}
	})
}

// Subscribers receive valid JSON, whatever the payload is.
func TestPayloadsArriveAsValidJSON(t *testing.T) {
	tests := []struct{ name, payload, modern, old string }{
		{"an object", "{ \"a\" :\t[1 , 2.50,\r\n null ] }", `{"a":[1,2.50,null]}`, `"{ \"a\" :\t[1 , 2.50,\r\n null ] }"`},
		{"white space in a string", `" a  b "`, `" a  b "`, `"\" a  b \""`},
		{"members given twice", `{"a":1,"a":2}`, `{"a":1,"a":2}`, `"{\"a\":1,\"a\":2}"`},
		{"no JSON", `{"a":`, `"{\"a\":"`, `"{\"a\":"`},
		{"nothing", ``, `""`, `""`},
		{"control characters", "a\x00b\x1f", `"a\u0000b\u001f"`, `"a\u0000b\u001f"`},
		{"bytes that are not UTF-8", "a\xff\xfeb", "\"a\ufffd\ufffdb\"", "\"a\ufffd\ufffdb\""},
		{"markup", `<b>&amp;</b>`, `"<b>&amp;</b>"`, `"<b>&amp;</b>"`},
		{"a message of a megabyte", `"` + strings.Repeat("x", 1<<20-2) + `"`, `"` + strings.Repeat("x", 1<<20-2) + `"`, `"\"` + strings.Repeat("x", 1<<20-2) + `\""`},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		modern, old := n.Subscribe("k", "", "1"), n.Subscribe("k")
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n.WithT(t).Push("k", tt.payload, "?expire=0")
				for p, want := range map[*testkit.RawConn]string{modern: tt.modern, old: tt.old} {
					if got := string((&testkit.RawConn{T: t, Conn: p.Conn, Reader: p.Reader}).Next().Msg); got != want {
						t.Errorf("got %.200q, want %.200q", got, want)
					}
				}
			})
		}
	})
}

func TestSubscribeCommandInPieces(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		whole := testkit.EncodeCommand("sub", "a key", "30", "", "1", "") + "h"
		t.Run("one byte at a time", func(t *testing.T) {
			p := testkit.Dial(t, n.Public[0])
			p.SendBytewise(whole)
			p.Expect("+h\r\n+h\r\n")
		})
		for cut := 1; cut < len(whole); cut++ {
			p := testkit.Dial(t, n.Public[0])
			p.Send(whole[:cut])
			p.Send(whole[cut:])
			p.Expect("+h\r\n+h\r\n")
			p.Close()
		}
	})
}

func TestEachHeartbeatGetsOneReply(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		p := testkit.Dial(t, n.Public[0])
		p.Send(testkit.EncodeCommand("sub", "k", "30") + "hhh")
		p.Expect(strings.Repeat("+h\r\n", 4))
		p.Send("h\r\nh\nhh")
		p.Expect(strings.Repeat("+h\r\n", 4))
		const many = 1000 // fewer than max_pending_messages
		// Send in a goroutine, because the write may block until the test reads the replies.
		go p.TrySend(strings.Repeat("h", many))
		p.Expect(strings.Repeat("+h\r\n", many))
		if got := n.MetricValue("gopush_heartbeats_total"); got != many+7 {
			t.Errorf("gopush_heartbeats_total = %v, want %d", got, many+7)
		}
	})
}

func TestSubscriberMayOnlySendHeartbeats(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, sent := range []string{"x", "H", "\x00", " ", testkit.EncodeCommand("sub", "k", "30")} {
			t.Run(fmt.Sprintf("%q", sent), func(t *testing.T) {
				before := n.WithT(t).ClosedCount("bad_heartbeat")
				p := n.WithT(t).Subscribe("k")
				p.Send("h" + sent)
				p.ExpectEnd("+h\r\n")
				p.Close()
				n.WithT(t).ExpectClosed("bad_heartbeat", before+1)
			})
		}
		w.Check(t)
	})
}

func TestHalfClosedConnectionIsClosed(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		p := n.Subscribe("k")
		p.CloseWrite()
		p.ExpectEnd("")
		n.ExpectClosed("peer_closed", 1)

		early := testkit.Dial(t, n.Public[0])
		early.Send("*3\r\n$3\r\nsub")
		early.CloseWrite()
		early.ExpectEnd("")
		n.ExpectClosed("peer_closed", 2)

		testkit.Eventually(t, "the key has no subscribers", func() bool {
			return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, `"subscribers":0`)
		})
	})
}

// All connections receive the messages of a key in the order of their IDs, regardless of the
// publisher and the protocol.
func TestSubscribersSeeSameOrder(t *testing.T) {
	const publishers, each = 6, 40
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		readers := []testkit.Resumer{n.Subscribe("k"), n.Subscribe("k", "", "1"), n.Subscribe("k", "", "1", "0"), n.SubscribeWS("k", "&ver=1")}
		var wg sync.WaitGroup
		for i := range publishers {
			wg.Go(func() {
				for j := range each {
					if err := n.TryPush("k", fmt.Sprintf(`"%d-%d"`, i, j), fmt.Sprintf("?expire=%d", j%2*60)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		var want []int64
		for i, r := range readers {
			var ids []int64
			for range publishers * each {
				ids = append(ids, r.Next().ID)
			}
			if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) {
				t.Fatalf("reader %d: IDs do not increase: %v", i, ids)
			}
			if want == nil {
				want = ids
			} else if !slices.Equal(ids, want) {
				t.Errorf("reader %d got the IDs %v, the first one %v", i, ids, want)
			}
		}
		wg.Wait()
	})
}
