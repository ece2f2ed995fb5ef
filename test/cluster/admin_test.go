package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// A kick (a request to disconnect the subscribers of a key) can be sent to any node. It closes the
// key's connections on all nodes and in every protocol, and no other connections.
func TestClusterKick(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil))
	for i, owner := range c.Members {
		key := c.KeyOf(owner)
		other := c.KeysOf(owner, 2)[1]
		var resp []*testkit.RawConn
		var web []*testkit.WSConn
		var stay []*testkit.RawConn
		for _, m := range c.Members {
			resp = append(resp, m.Subscribe(key))
			web = append(web, m.SubscribeWS(key, ""))
			stay = append(stay, m.Subscribe(other, "", "1"))
		}
		kicker := c.Members[(i+1)%3]
		if a := testkit.DoHTTP(t, "DELETE", kicker.AdminURL("/v1/keys/"+key+"/connections"), ""); a.Body != `{"closed":6}` {
			t.Errorf("kick on %s of a key of %s answered %d %s, want 6 closed", kicker.Name, owner.Name, a.Status, a.Body)
		}
		for i := range resp {
			resp[i].ExpectEnd("")
			web[i].ExpectClose(1008)
		}
		kicker.Push(other, `"here"`, "?expire=0")
		for _, p := range stay {
			if m := p.Next(); string(m.Msg) != `"here"` {
				t.Errorf("a subscriber that was not kicked got %s", m.Msg)
			}
		}
	}
}

// A token that is registered on one node is valid on all nodes. Revoking it on another node makes
// it invalid everywhere and immediately closes the connections that use it.
func TestClusterTokens(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil, "--auth", "token"))
	for i, owner := range c.Members {
		key, on, off := c.KeyOf(owner), c.Members[(i+1)%3], c.Members[(i+2)%3]
		c.Members[i].ExpectTokenRejected(key, "secret-token-of-one", "-a\r\n")
		on.RegisterToken(key, `{"token":"secret-token-of-one"}`)
		on.RegisterToken(key, `{"token":"secret-token-of-two"}`)
		var ones, twos []testkit.TokenConns
		for _, m := range c.Members {
			testkit.Eventually(t, m.Name+" knows the token", func() bool { return acceptsToken(m, key, "secret-token-of-one") })
			ones, twos = append(ones, m.OpenTokenConns(key, "secret-token-of-one")), append(twos, m.OpenTokenConns(key, "secret-token-of-two"))
		}
		off.RevokeTokens(key, `{"token":"secret-token-of-one"}`, `{"closed":12,"revoked":1}`)
		for _, conns := range ones {
			conns.ExpectClosed()
		}
		for _, m := range c.Members {
			m.ExpectTokenRejected(key, "secret-token-of-one", "-a\r\n")
		}
		off.Push(key, `"still"`, "?expire=0")
		for _, conns := range twos {
			conns.ExpectOpen(t, `"still"`)
		}
	}
}

// acceptsToken reports whether m accepts a subscription to key with token.
func acceptsToken(m *testkit.Member, key, token string) bool {
	p := testkit.Dial(m.T, m.Public[0])
	defer p.Close()
	p.Send(testkit.EncodeCommand("sub", key, "60", token, "1"))
	line, err := p.Reader.ReadString('\n')
	return err == nil && line == "+h\r\n"
}

// Messages that are deleted or trimmed on one node disappear on all nodes, and clients that were
// offline are notified of the gap.
func TestClusterDeletesOnAllNodes(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil))
	for i, owner := range c.Members {
		for j, remove := range []struct {
			name string
			args func(key string, ids []string) []any
			left int // how many of the eight pushed messages remain
		}{
			{"XDEL", func(key string, ids []string) []any { return []any{"XDEL", key, ids[0], ids[1]} }, 6},
			{"XTRIM", func(key string, _ []string) []any { return []any{"XTRIM", key, "MAXLEN", "3"} }, 3},
			{"DEL", func(key string, _ []string) []any { return []any{"DEL", key} }, 0},
		} {
			key := c.KeysOf(owner, 3)[j]
			on, off := c.Members[(i+1)%3], c.Members[(i+2)%3]
			at := newPusherRedisClient(off.Addrs[1])
			defer at.Close()
			var ids []string
			for n := range 8 {
				id, err := at.Do(testkit.TimeoutContext(t), "XADD", key, "*", "msg", fmt.Sprint(n)).Text()
				if err != nil {
					t.Fatalf("XADD: %v", err)
				}
				ids = append(ids, id)
			}
			from := newPusherRedisClient(on.Addrs[1])
			defer from.Close()
			if err := from.Do(testkit.TimeoutContext(t), remove.args(key, ids)...).Err(); err != nil {
				t.Fatalf("%s on %s: %v", remove.name, on.Name, err)
			}
			for _, m := range c.Members {
				if got := m.StoredMessages(key); len(got) != remove.left {
					t.Errorf("after %s on %s there are %d messages on %s, want %d", remove.name, on.Name, len(got), m.Name, remove.left)
				}
				expectGapReported(m, key, ids, remove.left)
			}
		}
	}
}

// expectGapReported resumes key after ids[0]. It checks that the client learns of the gap, either
// from a gap notice or from the "prev" field of a message, and that it receives the remaining
// messages.
func expectGapReported(m *testkit.Member, key string, ids []string, left int) {
	m.T.Helper()
	seen, _ := message.ParseID(ids[0])
	p := m.Subscribe(key, "", "1", fmt.Sprint(seen))
	defer p.Close()
	m.Push(key, `"end"`, "?expire=0")
	notified, received := false, 0
	for {
		text, err := p.Reader.ReadString('\n')
		if strings.HasPrefix(text, "$") {
			text, err = p.Reader.ReadString('\n')
		}
		var got testkit.SubscriberMessage
		switch {
		case err != nil:
			m.T.Fatalf("a client that resumes on %s: %v", m.Name, err)
		case strings.HasPrefix(text, "+g "):
			notified = true
			continue
		case json.Unmarshal([]byte(text), &got) != nil || got.Prev == nil:
			m.T.Fatalf("a client that resumes on %s got the reply %q", m.Name, text)
		}
		notified = notified || *got.Prev > seen
		seen = got.ID
		if string(got.Msg) == `"end"` {
			break
		}
		received++
	}
	if !notified || received != left {
		m.T.Errorf("a client that resumes on %s, where %d of 8 are left, got %d, and was notified of the gap: %t", m.Name, left, received, notified)
	}
}

// With relay = off, a node rejects subscribers of keys that it does not own, as gopush-cluster
// does, and can tell them the owner's address.
func TestClusterWithoutRelay(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, faultFree(nil, "--relay", "off"))
	owner, wrong := c.Members[0], c.Members[1]
	key := c.KeyOf(owner)
	right := owner.Subscribe(key, "", "1")
	for _, m := range c.Members[1:] {
		p := testkit.Dial(t, m.Public[0])
		p.Send(testkit.EncodeCommand("sub", key, "60", "", "1"))
		p.ExpectEnd("-n\r\n")
		r := newPusherRedisClient(m.Addrs[0])
		defer r.Close()
		for _, args := range [][]any{{"SUBSCRIBE", key}, {"XREAD", "BLOCK", "1000", "STREAMS", key, "$"}} {
			if err := r.Do(testkit.TimeoutContext(t), args...).Err(); err == nil || !strings.HasPrefix(err.Error(), "MOVED ") {
				t.Errorf("%v on %s answered %v, want MOVED", args, m.Name, err)
			}
		}
		if got, err := m.OwnerOf(key); err != nil || got != owner.Addrs[0] {
			t.Errorf("%s says that %s is owned at %s (%v), want %s", m.Name, key, got, err, owner.Addrs[0])
		}
	}
	wrong.Push(key, `"forwarded"`, "?expire=60")
	if m := right.Next(); string(m.Msg) != `"forwarded"` {
		t.Errorf("the owner's subscriber got %s", m.Msg)
	}
}

// A node whose settings cannot work in a cluster refuses to start, and says which setting to
// change.
func TestClusterRefusesToStart(t *testing.T) {
	t.Parallel()
	store := testkit.StartStore(t)
	registry := "static:n1=127.0.0.1:6970,n2=127.0.0.1:6980"
	for _, row := range []struct {
		name  string
		flags []string
		says  []string
	}{
		{"with the embedded store", []string{"--cluster.registry", registry, "--cluster.secret", testkit.ClusterSecret}, []string{"store", "redis"}},
		{"without a secret", []string{"--cluster.registry", registry, "--store", "redis", "--redis.address", store.Addr}, []string{"cluster.secret"}},
		{"with a registry that is none", []string{"--cluster.registry", "consul://x:1", "--cluster.secret", testkit.ClusterSecret, "--store", "redis", "--redis.address", store.Addr}, []string{"zookeeper://"}},
		{"without the address of its store", []string{"--cluster.registry", registry, "--cluster.secret", testkit.ClusterSecret, "--store", "redis"}, []string{"redis.address"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
			defer cancel()
			args := append([]string{"serve", "--node", "n1", "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--data", filepath.Join(t.TempDir(), "data")}, row.flags...)
			out, err := exec.CommandContext(ctx, testkit.BinaryPath(), args...).CombinedOutput()
			if err == nil || ctx.Err() != nil {
				t.Fatalf("gopush %s: %v, want that it refuses to start\n%s", strings.Join(row.flags, " "), err, out)
			}
			for _, want := range row.says {
				if !strings.Contains(string(out), want) {
					t.Errorf("gopush %s does not say %q:\n%s", strings.Join(row.flags, " "), want, out)
				}
			}
		})
	}
}

// A node without the cluster's secret can neither push nor receive messages over a link.
func TestClusterLinksNeedTheSecret(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true})
	outsider := c.Members[1]
	outsider.Flags = []string{"--cluster.secret", "another secret, as long as it has to be"}
	c.Members[0].Start()
	ready := outsider.Launch()
	key := c.KeyOf(outsider)
	if err := ready(); err != nil {
		t.Logf("the node does not become ready, which is acceptable: %v", err)
		return
	}
	p := c.Members[0].Subscribe(c.KeyOf(c.Members[0]), "", "1")
	if resp, err := http.Post(outsider.AdminURL("/v1/push/"+c.KeyOf(c.Members[0])+"?expire=0"), "", strings.NewReader(`"stolen"`)); err == nil {
		resp.Body.Close()
	}
	c.Members[0].Push(c.KeyOf(c.Members[0]), `"mine"`, "?expire=0")
	if m := p.Next(); string(m.Msg) != `"mine"` {
		t.Errorf("a subscriber of %s got %s of a node with another secret", key, m.Msg)
	}
	namesSecret := func(m *testkit.Member) bool { return strings.Contains(m.Stderr.String(), "secret") }
	if !testkit.Poll(func() bool { return slices.ContainsFunc(c.Members, namesSecret) }) {
		t.Errorf("neither node's log says that the secrets differ:\n%s\n%s", c.Members[0].Stderr, outsider.Stderr)
	}
}
