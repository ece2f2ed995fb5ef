package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A resumeWay resumes a key after an ID, and reports whether the client learns of a gap. It may push
// to the key.
type resumeWay func(n *testkit.Node, key string, after int64) (hasGap bool)

func resumeWays() map[string]resumeWay {
	overHTTP := func(accept string) resumeWay {
		return func(n *testkit.Node, key string, after int64) (hasGap bool) {
			s := testkit.OpenStream(n.T, n.Public[0], "/v1/sub/"+key+"?after="+message.FormatID(after), "Accept", accept)
			n.Push(key, `"final"`, "")
			for line := ""; !strings.Contains(line, "final"); line = s.Line() {
				hasGap = hasGap || strings.Contains(line, `"gap":true`)
			}
			return hasGap
		}
	}
	return map[string]resumeWay{
		"lines":  overHTTP("*/*"),
		"events": overHTTP("text/event-stream"),
		"recovery": func(n *testkit.Node, key string, after int64) bool {
			reply := testkit.ConnectWire(n.T, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d}`, key, after)
			return !reply.Subscribe.Recovered
		},
		// The JavaScript SDK resumes in this way if it shares a subscription.
		"history": func(n *testkit.Node, key string, after int64) bool {
			h := testkit.ConnectWire(n.T, n, "{}").Ask("history", `{"channel":%q,"since":{"offset":%d},"limit":100}`, key, after).History
			for _, p := range h.Publications {
				after = p.Offset
			}
			return h.Gap || after < h.Offset
		},
	}
}

// A storeLoss starts a node. The function "lose" then removes all messages of the keys, and returns
// the node that goes on.
type storeLoss func(t *testing.T) (n *testkit.Node, lose func(keys []string) *testkit.Node)

func storeLosses() map[string]storeLoss {
	inRedis := func(lose func(*testing.T, *server.Server)) storeLoss {
		return func(t *testing.T) (*testkit.Node, func([]string) *testkit.Node) {
			srv := server.StartRedis(t)
			n := testkit.StartNode(t, "--store", "redis", "--redis.address", srv.Addr)
			return n, func([]string) *testkit.Node {
				lose(t, srv)
				testkit.Eventually(t, "the node has noticed the loss", func() bool {
					return n.MetricValue("gopush_store_lost_data") == 1 && n.TryPush("other", "1", "") == nil
				})
				return n
			}
		}
	}
	losses := map[string]storeLoss{
		"redis restarts": inRedis(func(_ *testing.T, srv *server.Server) {
			srv.Kill()
			srv.MustRestart()
		}),
		"redis is emptied": inRedis(func(t *testing.T, srv *server.Server) {
			admin := redis.NewClient(&redis.Options{Addr: srv.Addr})
			defer admin.Close()
			if err := admin.FlushAll(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
		}),
	}
	for _, kind := range []string{"memory", "pebble", "redis", "postgres"} {
		losses[kind+" is replaced"] = func(t *testing.T) (*testkit.Node, func([]string) *testkit.Node) {
			start := func([]string) *testkit.Node { return testkit.StartNode(t, testkit.StoreFlags(t, kind)...) }
			return start(nil), start
		}
		losses[kind+" deletes"] = func(t *testing.T) (*testkit.Node, func([]string) *testkit.Node) {
			n := testkit.StartNode(t, testkit.StoreFlags(t, kind)...)
			return n, func(keys []string) *testkit.Node {
				for _, key := range keys {
					n.DeleteMessages(key)
				}
				return n
			}
		}
	}
	return losses
}

// resumeCase is one client of TestEachWayToResumeAfterEachLoss.
type resumeCase struct {
	resume       resumeWay
	isWarm       bool // another subscriber keeps the key's channel in memory
	wasUsed      bool // the key had a message before the client got its position
	hasSuccessor bool // the key gets a message after the loss
	isFresh      bool // the client gets its position after the loss
	position     int64
}

func positionOf(n *testkit.Node, key string) int64 {
	info := testkit.ParseJSON[struct{ Position string }](n.T, testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+key), ""))
	id, err := message.ParseID(info.Position)
	if err != nil {
		n.T.Fatalf("the position of %s: %v", key, err)
	}
	return id
}

func TestEachWayToResumeAfterEachLoss(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, start := range storeLosses() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, lose := start(t)
			cases := map[string]*resumeCase{}
			var keys []string
			var last int64
			for way, resume := range resumeWays() {
				for i := range 16 {
					key := fmt.Sprint(way, i)
					c := &resumeCase{resume: resume, isWarm: i&1 > 0, wasUsed: i&2 > 0, hasSuccessor: i&4 > 0, isFresh: i&8 > 0}
					cases[key], keys = c, append(keys, key)
					if c.isWarm {
						n.Subscribe(key)
					}
					if c.wasUsed {
						n.Push(key, `"seen"`, "")
					}
					c.position = positionOf(n, key)
					last = max(last, n.PushLabeled(key, 1, "lost")[0])
				}
			}
			// IDs can be ahead of the clock, from which a node takes the time of the loss.
			testkit.Eventually(t, "the clock has passed the IDs", func() bool { return message.IDAt(time.Now()) > last })

			n = lose(keys)
			for key, c := range cases {
				if c.isWarm {
					n.Subscribe(key)
				}
				if c.isFresh {
					c.position = positionOf(n, key)
				}
				if c.hasSuccessor {
					n.Push(key, `"next"`, "")
				}
				if hasGap := c.resume(n, key, c.position); hasGap == c.isFresh {
					t.Errorf("%s, %+v: the client learns of a gap: %v", key, *c, hasGap)
				}
			}
		})
	}
}
