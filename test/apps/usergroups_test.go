package apps

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	signer "github.com/golang-jwt/jwt/v5"
	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

const userRooms = `[{"prefix":"room:","subscribe":"users"}]`

// groupClient is a Redis client that reads room:1 with the consumer group "phone".
type groupClient struct {
	*redis.Client
	t *testing.T
}

func dialGroupClient(t *testing.T, n *testkit.Node, user string) groupClient {
	c := redis.NewClient(&redis.Options{Addr: n.Public[0], Password: signUserJWT(t, user), Protocol: 2, MaxRetries: -1, ReadTimeout: testkit.WaitTimeout})
	t.Cleanup(func() { c.Close() })
	return groupClient{c, t}
}

func (c groupClient) create(group string) error {
	return c.XGroupCreateMkStream(c.t.Context(), "room:1", group, "0").Err()
}

// expect reads from the given ID, and checks the payloads. It returns the IDs of the messages.
func (c groupClient) expect(from string, want ...string) (ids []string) {
	c.t.Helper()
	streams, err := c.XReadGroup(c.t.Context(), &redis.XReadGroupArgs{Group: "phone", Consumer: "app", Streams: []string{"room:1", from}, Block: -1}).Result()
	var got []string
	for _, s := range streams {
		for _, m := range s.Messages {
			ids = append(ids, m.ID)
			for _, payload := range m.Values {
				got = append(got, fmt.Sprint(payload))
			}
		}
	}
	if !slices.Equal(got, want) || err != nil && err != redis.Nil {
		c.t.Fatalf("XREADGROUP from %s = %q, %v, want %q", from, got, err, want)
	}
	return ids
}

func (c groupClient) acknowledge(ids ...string) {
	c.t.Helper()
	if n, err := c.XAck(c.t.Context(), "room:1", "phone", ids...).Result(); int(n) != len(ids) {
		c.t.Fatalf("XACK = %d, %v, want %d", n, err, len(ids))
	}
}

func forEachGroupStore(t *testing.T, test func(t *testing.T, n *testkit.Node)) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		test(t, testkit.StartNode(t, userNodeFlags(append(store, "--namespace", userRooms)...)...))
	})
}

// groupOwners returns the users of the groups of room:1, which it reads one page at a time.
func groupOwners(n *testkit.Node) (users []string) {
	type page struct {
		Groups []struct{ User string }
		Next   string
	}
	for after := ""; ; {
		p := testkit.ParseJSON[page](n.T, testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/room:1/groups?limit=1&after="+url.QueryEscape(after)), ""))
		for _, g := range p.Groups {
			users = append(users, g.User)
		}
		after = p.Next
		if after == "" {
			return users
		}
	}
}

func TestUsersWithTheSameGroupNameGetAllMessages(t *testing.T) {
	forEachGroupStore(t, func(t *testing.T, n *testkit.Node) {
		long := strings.Repeat("b", 1024)
		alice, bob := dialGroupClient(t, n, "alice"), dialGroupClient(t, n, long)
		for _, c := range []groupClient{alice, bob} {
			if err := c.create("phone"); err != nil {
				t.Fatal(err)
			}
		}
		n.Push("room:1", "1", "")
		bob.acknowledge(bob.expect(">", "1")...)
		alice.expect(">", "1")
		if groups, err := alice.XInfoGroups(t.Context(), "room:1").Result(); len(groups) != 1 || groups[0].Name != "phone" || groups[0].Pending != 1 {
			t.Errorf("alice sees the groups %+v, %v, want only her own", groups, err)
		}

		// Of the readers that wait in one group, only one is notified of a message.
		results := make(chan error, 2)
		for _, c := range []groupClient{alice, bob} {
			go func() {
				results <- c.XReadGroup(t.Context(), &redis.XReadGroupArgs{Group: "phone", Consumer: "app", Streams: []string{"room:1", ">"}, Block: testkit.WaitTimeout}).Err()
			}()
		}
		testkit.Eventually(t, "both reads block", func() bool { return strings.Contains(n.AskRedis("INFO", "clients"), "blocked_clients:2") })
		n.Push("room:1", "2", "")
		for range 2 {
			if err := <-results; err != nil {
				t.Errorf("a blocking read ended with %v, want the message", err)
			}
		}

		if got := groupOwners(n); !slices.Equal(got, []string{"alice", long}) {
			t.Errorf("the groups belong to %.20q, want both users", got)
		}
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/users/"+long), ""); a.Status != http.StatusOK {
			t.Fatalf("erase: %d %s", a.Status, a.Body)
		}
		if got := groupOwners(n); !slices.Equal(got, []string{"alice"}) {
			t.Errorf("after the erasure, the groups belong to %.20q, want alice", got)
		}
		if pending, err := n.RedisClient(t).XPending(t.Context(), "room:1", "phone").Result(); err != nil || pending.Count != 2 {
			t.Errorf("the backend's XPENDING = %+v, %v, want the 2 messages of alice", pending, err)
		}
	})
}

func TestEachUserContinuesWhereASharedGroupStands(t *testing.T) {
	forEachGroupStore(t, func(t *testing.T, n *testkit.Node) {
		backend := groupClient{n.RedisClient(t), t}
		if err := backend.create("phone"); err != nil {
			t.Fatal(err)
		}
		for _, payload := range []string{"1", "2", "3"} {
			n.Push("room:1", payload, "")
		}
		ids := backend.expect(">", "1", "2", "3")
		backend.acknowledge(ids[0], ids[2])
		n.Push("room:1", "4", "")

		// Each user begins with another command.
		alice, bob, carol := dialGroupClient(t, n, "alice"), dialGroupClient(t, n, "bob"), dialGroupClient(t, n, "carol")
		if err := alice.create("phone"); err == nil || !strings.HasPrefix(err.Error(), "BUSYGROUP") {
			t.Errorf("XGROUP CREATE = %v, want BUSYGROUP", err)
		}
		bob.acknowledge(ids[1])
		bob.expect("0")
		alice.expect("0", "2")
		for _, c := range []groupClient{bob, carol, alice, backend} {
			c.expect(">", "4")
		}
		carol.expect("0", "2", "4")

		if got := n.AskRedis("XGROUP", "DESTROY", "room:1", "phone"); !strings.Contains(got, "1") || len(groupOwners(n)) > 0 {
			t.Errorf("XGROUP DESTROY answers %q, and leaves the groups of %q", got, groupOwners(n))
		}
	})
}

func TestOneUserCannotTakeAllGroupsOfARoom(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--namespace", userRooms, "--max-devices-per-key", "30", "--max-devices-per-user", "2")...)
	bob, created := dialGroupClient(t, n, "bob"), 0
	for i := range 30 {
		if bob.create(fmt.Sprint(i)) == nil {
			created++
		}
	}
	if err := dialGroupClient(t, n, "alice").create("phone"); created != 3 || err != nil {
		t.Errorf("bob has created %d groups, want 3; XGROUP CREATE of alice = %v, want nil", created, err)
	}
	if err := bob.create("0"); err == nil || !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		t.Errorf("at the limit, XGROUP CREATE of an existing group = %v, want BUSYGROUP", err)
	}
	n.AskRedis("DEL", "room:1")
	if err := bob.create("new"); err != nil {
		t.Errorf("after the key was deleted, XGROUP CREATE = %v, want nil", err)
	}
}

// A visitor has no user. A public live page, for example, prints a token that lists the page's
// keys.
func TestVisitorGetsNoSharedGroup(t *testing.T) {
	t.Parallel()
	const namespaces = `[{"prefix":"token:","subscribe":"token"},{"prefix":"news:","subscribe":"everybody"}]`
	n := testkit.StartNode(t, userNodeFlags("--auth", "token", "--namespace", namespaces)...)

	for _, key := range []string{"orders", "token:orders", "news:shop"} {
		n.AskRedis("XGROUP", "CREATE", key, "workers", "$", "MKSTREAM")
		backend := n.RedisClient(t)
		id := backend.XAdd(t.Context(), &redis.XAddArgs{Stream: key, Values: []string{"msg", "taken"}}).Val()
		n.AskRedis("XREADGROUP", "GROUP", "workers", "worker", "STREAMS", key, ">")
		n.AskRedis("XADD", key, "*", "msg", "new")

		sign := func(claims signer.MapClaims) string {
			token, _ := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
			return token
		}
		listing := sign(signer.MapClaims{"sub": "", "channels": []string{key}})
		logins := [][2]string{{"", listing}, {key, listing}, {key, sign(signer.MapClaims{"channel": key})}}
		if key == "news:shop" {
			logins = append(logins, [2]string{})
		}
		for _, login := range logins {
			visitor := redis.NewClient(&redis.Options{Addr: n.Public[0], Username: login[0], Password: login[1], Protocol: 2, ReadTimeout: testkit.WaitTimeout})
			defer visitor.Close()

			for _, command := range [][]any{
				{"XREADGROUP", "GROUP", "workers", "tab", "STREAMS", key, ">"},
				{"XCLAIM", key, "workers", "tab", 0, id},
				{"XAUTOCLAIM", key, "workers", "tab", 0, 0},
				{"XACK", key, "workers", id},
				{"XGROUP", "CREATE", key, "later-workers", "$"},
				{"XGROUP", "CREATECONSUMER", key, "workers", "tab"},
				{"XPENDING", key, "workers"},
				{"XINFO", "GROUPS", key},
				{"XINFO", "CONSUMERS", key, "workers"},
				{"XINFO", "STREAM", key, "FULL"},
			} {
				if err := visitor.Do(t.Context(), command...).Err(); !redis.HasErrorPrefix(err, "NOPERM") {
					t.Errorf("%v of a visitor = %v, want NOPERM", command, err)
				}
			}
			for _, command := range [][]any{{"XREAD", "STREAMS", key, 0}, {"XINFO", "STREAM", key}} {
				if err := visitor.Do(t.Context(), command...).Err(); err != nil {
					t.Errorf("%v of a visitor = %v, want nil", command, err)
				}
			}
		}

		pending := backend.XPending(t.Context(), key, "workers").Val()
		if pending.Count != 1 || pending.Consumers["worker"] != 1 {
			t.Errorf("the pending messages of %s are %+v, want one of the worker", key, pending)
		}
	}
}

func TestDevicesAndOpenNodesShareGroups(t *testing.T) {
	t.Parallel()
	const key, token = "news:shop", "the-token-of-a-device"
	for _, auth := range []string{"token", "none"} {
		n := testkit.StartNode(t, "--auth", auth, "--namespace", `[{"prefix":"news:","subscribe":"everybody"}]`)
		options := &redis.Options{Addr: n.Public[0], Protocol: 2, ReadTimeout: testkit.WaitTimeout}
		if auth == "token" {
			testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/"+key+"/tokens"), `{"token":"`+token+`"}`)
			options.Username, options.Password = key, token
		}
		device := redis.NewClient(options)
		defer device.Close()

		n.AskRedis("XGROUP", "CREATE", key, "device", "$", "MKSTREAM")
		n.AskRedis("XADD", key, "*", "msg", "new")
		if err := device.Do(t.Context(), "XREADGROUP", "GROUP", "device", "c", "STREAMS", key, ">").Err(); err != nil {
			t.Errorf("with auth = %s, XREADGROUP = %v, want the message", auth, err)
		}
	}
}
