package clients

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// deltaClients are SDK clients that subscribe to one key with deltas, through a proxy.
type deltaClients struct {
	key   string
	proxy *testkit.SwitchProxy
	all   []*testkit.CentrifugeClient
}

// connectDeltaClients connects a client of each kind and transport.
func connectDeltaClients(t *testing.T, addr, key string) *deltaClients {
	t.Helper()
	d := &deltaClients{key: key, proxy: testkit.NewSwitchProxy(t, addr)}
	for _, kind := range testkit.CentrifugeSDKs() {
		d.all = append(d.all, kind.Connect(t, testkit.CentrifugeRequest{URL: d.proxy.Addr()}))
	}
	for name, transport := range map[string]string{"js-json": "sse", "js-protobuf": "http_stream"} {
		c := testkit.CentrifugeSDKNamed(name).Connect(t, testkit.CentrifugeRequest{URL: d.proxy.Addr(), Transports: []string{transport}})
		c.Name += " over " + transport
		d.all = append(d.all, c)
	}
	for _, c := range d.all {
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Delta: "fossil"})
		c.AwaitSubscribed(key, 1)
	}
	return d
}

// expect checks that all clients have restored exactly these messages.
func (d *deltaClients) expect(want []string) {
	for _, c := range d.all {
		c.ExpectMessages(d.key, want...)
	}
}

// whileOffline runs f while all clients are disconnected.
func (d *deltaClients) whileOffline(f func()) {
	for _, c := range d.all {
		c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
	}
	f()
	for _, c := range d.all {
		c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
	}
}

// documentVersion returns a JSON document of about the given size. The documents of one family
// differ in a number, and in a character that shares bytes with its predecessor. Different families
// share nothing.
func documentVersion(family, version, size int) string {
	random := rand.New(rand.NewPCG(uint64(family), 0))
	half := func() (text []byte) {
		for len(text) < size/2 {
			text = fmt.Appendf(text, "%x", random.Uint64())
		}
		return text
	}
	return fmt.Sprintf(`{"a":"%s","animal":"%c","b":"\"\nž%s","version":%d}`, half(), '🐀'+rune(version%50), half(), version)
}

// The SDKs verify the checksum of each patch, and fail if they lack its base.
func TestCentrifugeDeltasLiveAndInRecovery(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--loops", "2", "--namespace", `[{"prefix":"doc:","deltas":true}]`)
	d := connectDeltaClients(t, n.Public[0], "doc:1")
	const size = 4000
	var want []string
	push := func(count int, query string) {
		for range count {
			want = append(want, documentVersion(0, len(want), size))
			n.Push(d.key, want[len(want)-1], query)
		}
	}
	push(5, "?expire=60")
	d.expect(want)
	before := d.proxy.SentToClients.Load()
	push(5, "?expire=0")
	push(5, "?expire=60&tag=a:b")
	d.expect(want)
	if each := int(d.proxy.SentToClients.Load()-before) / len(d.all); each > size {
		t.Errorf("a client got %d bytes for 10 small changes, want less than one document", each)
	}
	// The short backlog fits into the answer, and the long one needs several pages.
	for _, missed := range []int{0, 3, 60} {
		before = d.proxy.SentToClients.Load()
		d.whileOffline(func() { push(missed, "?expire=60") })
		push(2, "?expire=60")
		d.expect(want)
		if each := int(d.proxy.SentToClients.Load()-before) / len(d.all); missed == 60 && each > 15*size {
			t.Errorf("a client got %d bytes for 60 missed changes, want mostly patches", each)
		}
	}
	want = append(want, "1", `"text"`, `"text"`, "{}", documentVersion(1, 0, size), documentVersion(1, 1, size))
	for _, data := range want[len(want)-6:] {
		n.Push(d.key, data, "?expire=60")
	}
	d.expect(want)

	// Another namespace does not confirm deltas, so the SDKs get whole messages.
	for _, c := range d.all {
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: "other", Delta: "fossil"})
		c.AwaitSubscribed("other", 1)
	}
	before = d.proxy.SentToClients.Load()
	for _, data := range want[:3] {
		n.Push("other", data, "")
	}
	d.key = "other"
	d.expect(want[:3])
	if int(d.proxy.SentToClients.Load()-before) < 2*size*len(d.all) {
		t.Error("a namespace without deltas sent patches")
	}
}

// While the clients read nothing, the node drops large messages. The small patches against these
// messages would still fit into the clients' queues.
func TestCentrifugeDeltasAfterDroppedMessages(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-pending-bytes", "256KiB", "--namespace", `[{"prefix":"doc:","deltas":true,"slow_consumers":"drop"}]`)
	d := connectDeltaClients(t, n.Public[0], "doc:1")
	var pushed []string
	push := func(family int, query string) {
		pushed = append(pushed, documentVersion(family, len(pushed), 100_000))
		n.Push(d.key, pushed[len(pushed)-1], query)
	}
	family := 0
	func() {
		d.proxy.Stall.Lock()
		defer d.proxy.Stall.Unlock()
		for ; n.MetricValue("gopush_dropped_slow_total") < 60; family++ {
			push(family, "?expire=0")
			push(family, "?expire=0")
		}
	}()
	push(family-1, "?expire=60")
	push(family-1, "?expire=60")
	for _, c := range d.all {
		var got []string
		for !slices.Contains(got, pushed[len(pushed)-1]) {
			c.Next("publication", d.key) // Each message has its own timeout.
			got = testkit.DataOf(c.EventsOf("publication", d.key))
		}
		rest := pushed
		for _, data := range got {
			at := slices.Index(rest, data)
			if at < 0 {
				t.Fatalf("%s: got a message that was not pushed at this point: …%s", c.Name, data[strings.LastIndex(data, ","):])
			}
			rest = rest[at+1:]
		}
	}
}

// The clients are connected to a node that relays the key. The owner is killed, and later returns.
func TestCentrifugeDeltasAfterChangeOfOwner(t *testing.T) {
	t.Parallel()
	const namespace = `[{"prefix":"","deltas":true}]`
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: []string{"--namespace", namespace}})
	relay, owner := c.Members[0], c.Members[1]
	d := connectDeltaClients(t, relay.Addrs[0], c.KeyOf(owner))
	const size = 4000
	var want []string
	pushAndCheck := func() {
		t.Helper()
		for i := range 6 {
			if i == 2 {
				d.expect(want)
				d.proxy.SentToClients.Store(0)
			}
			want = append(want, documentVersion(0, len(want), size))
			relay.Push(d.key, want[len(want)-1], "?expire=600")
		}
		d.expect(want)
		if int(d.proxy.SentToClients.Load()) > size*len(d.all) {
			t.Errorf("the clients got %d bytes for 4 small changes, want patches", d.proxy.SentToClients.Load())
		}
	}
	pushAndCheck()
	owner.Kill()
	c.AwaitRing(relay)
	pushAndCheck()
	owner.Start()
	c.AwaitRing(relay, owner)
	pushAndCheck()
}

// A subscription with deltas gets each payload as a string.
func TestCentrifugeFilterTurnsDeltasOff(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"doc:","deltas":true}]`)
	plain, filtered := testkit.ConnectWire(t, n, "{}"), testkit.ConnectWire(t, n, "{}")
	plain.Ask("subscribe", `{"channel":"doc:1","delta":"fossil"}`)
	filtered.Ask("subscribe", `{"channel":"doc:1","delta":"fossil","tf":{"key":"a","cmp":"ex"}}`)

	n.Push("doc:1", "[1]", "?tag=a:b")

	plain.ExpectPush("doc:1", `"[1]"`)
	filtered.ExpectPush("doc:1", "[1]")
}
