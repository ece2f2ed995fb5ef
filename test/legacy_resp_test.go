package test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// subscriberMessage is a message in the JSON format of the subscriber protocol.
type subscriberMessage struct {
	Msg  json.RawMessage `json:"msg"`
	ID   int64           `json:"mid"`
	GID  *int            `json:"gid"`
	Prev *int64          `json:"prev"`
}

func parseMessage(t *testing.T, text string) subscriberMessage {
	t.Helper()
	var m subscriberMessage
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		t.Fatalf("got %q: %v", text, err)
	}
	return m
}

// next reads and parses the next message.
func (p *rawConn) next() subscriberMessage {
	p.t.Helper()
	return parseMessage(p.t, p.readMessage())
}

func TestSubscribeCommandForms(t *testing.T) {
	tests := []struct {
		name string
		args []string
		want string // the field msg for the payload {"a": "b c"}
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
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				p := dial(t, n.public[0])
				p.send(encodeCommand(tt.args...))
				p.expect("+h\r\n")
				n.withT(t).push(url.PathEscape(tt.args[1]), `{"a": "b c"}`, "?expire=0")
				got := p.readMessage()
				id := parseMessage(t, got).ID
				if want := fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0}`, tt.want, id); got != want {
					t.Fatalf("got %s, want %s", got, want)
				}
				if id%4 != 0 || id <= 0 {
					t.Fatalf("mid %d, want a positive multiple of 4", id)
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
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		modern, old := n.subscribe("k", "", "1"), n.subscribe("k")
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				n.withT(t).push("k", tt.payload, "?expire=0")
				for p, want := range map[*rawConn]string{modern: tt.modern, old: tt.old} {
					if got := string((&rawConn{t: t, Conn: p.Conn, reader: p.reader}).next().Msg); got != want {
						t.Errorf("got %.200q, want %.200q", got, want)
					}
				}
			})
		}
	})
}

func TestSubscribeCommandInPieces(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		whole := encodeCommand("sub", "a key", "30", "", "1", "") + "h"
		t.Run("one byte at a time", func(t *testing.T) {
			p := dial(t, n.public[0])
			p.sendBytewise(whole)
			p.expect("+h\r\n+h\r\n")
		})
		for cut := 1; cut < len(whole); cut++ {
			p := dial(t, n.public[0])
			p.send(whole[:cut])
			p.send(whole[cut:])
			p.expect("+h\r\n+h\r\n")
			p.Close()
		}
	})
}

func TestEachHeartbeatGetsOneReply(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		p := dial(t, n.public[0])
		p.send(encodeCommand("sub", "k", "30") + "hhh")
		p.expect(strings.Repeat("+h\r\n", 4))
		p.send("h\r\nh\nhh")
		p.expect(strings.Repeat("+h\r\n", 4))
		const many = 1000 // fewer than max_pending_messages
		// This write finishes because the test reads the replies.
		go p.trySend(strings.Repeat("h", many))
		p.expect(strings.Repeat("+h\r\n", many))
		if got := n.metricValue("gopush_heartbeats_total"); got != many+7 {
			t.Errorf("gopush_heartbeats_total = %v, want %d", got, many+7)
		}
	})
}

func TestSubscriberMayOnlySendHeartbeats(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, sent := range []string{"x", "H", "\x00", " ", encodeCommand("sub", "k", "30")} {
			t.Run(fmt.Sprintf("%q", sent), func(t *testing.T) {
				before := n.withT(t).closedCount("bad_heartbeat")
				p := n.withT(t).subscribe("k")
				p.send("h" + sent)
				p.expectEnd("+h\r\n")
				p.Close()
				n.withT(t).expectClosed("bad_heartbeat", before+1)
			})
		}
		w.check(t)
	})
}

func TestHalfClosedConnectionIsClosed(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		p := n.subscribe("k")
		p.closeWrite()
		p.expectEnd("")
		n.expectClosed("peer_closed", 1)

		early := dial(t, n.public[0])
		early.send("*3\r\n$3\r\nsub")
		early.closeWrite()
		early.expectEnd("")
		n.expectClosed("peer_closed", 2)

		eventually(t, "nobody subscribed", func() bool {
			return strings.Contains(doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "").body, `"subscribers":0`)
		})
	})
}

// All connections receive the messages of a key in the order of their IDs, regardless of the
// publisher and the protocol.
func TestSubscribersSeeSameOrder(t *testing.T) {
	const publishers, each = 6, 40
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		readers := []resumer{n.subscribe("k"), n.subscribe("k", "", "1"), n.subscribe("k", "", "1", "0"), n.subscribeWS("k", "&ver=1")}
		var wg sync.WaitGroup
		for i := range publishers {
			wg.Go(func() {
				for j := range each {
					if err := n.tryPush("k", fmt.Sprintf(`"%d-%d"`, i, j), fmt.Sprintf("?expire=%d", j%2*60)); err != nil {
						t.Error(err)
					}
				}
			})
		}
		var want []int64
		for i, r := range readers {
			var ids []int64
			for range publishers * each {
				ids = append(ids, r.next().ID)
			}
			if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) {
				t.Fatalf("reader %d: mids do not increase: %v", i, ids)
			}
			if want == nil {
				want = ids
			} else if !slices.Equal(ids, want) {
				t.Errorf("reader %d got the mids %v, the first one %v", i, ids, want)
			}
		}
		wg.Wait()
	})
}
