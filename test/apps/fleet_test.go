package apps

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// fleetKey is the key of a group of pumps.
const fleetKey = "north"

// A pump is a device that follows docs/start/devices.md.
type pump struct {
	node        *testkit.Node
	name, token string
	conn        *testkit.RawConn
	position    int64
	handled     []string // the IDs of all commands that the pump has handled
}

func startPump(n *testkit.Node, name string) *pump {
	p := &pump{node: n, name: name}
	p.fetchToken()
	p.connect()
	p.acknowledge()
	return p
}

func (p *pump) fetchToken() {
	p.token = p.node.RegisterToken(fleetKey, fmt.Sprintf(`{"user":%q}`, p.name))
}

func (p *pump) connect() {
	p.conn = p.node.DialPublic()
	p.conn.Send(testkit.EncodeCommand("sub", fleetKey, "3600", p.token, "1", fmt.Sprint(p.position)))
	p.conn.Expect("+h\r\n")
}

// leave returns when the node has closed the pump's connection.
func (p *pump) leave() {
	p.conn.CloseWrite()
	p.conn.ReadRest()
}

func (p *pump) acknowledge() {
	p.conn.Send(fmt.Sprintf("ack %d main\r\n", p.position))
	p.conn.Expect(fmt.Sprintf("+k %d\r\n", p.position))
}

func (p *pump) handleNext() {
	p.position = p.conn.Next().ID
	p.handled = append(p.handled, message.FormatID(p.position))
	p.acknowledge()
}

// expectTrueReports compares the receipts and the explanation of a command with what the pumps have
// really handled.
func expectTrueReports(t *testing.T, n *testkit.Node, id string, pumps ...*pump) {
	t.Helper()
	report := whyExplanation(n, fleetKey, id)
	printed, _, _ := testkit.RunCommand(t, "", "why", "--admin", n.Admin[0], fleetKey, id)
	allHandled := true
	for _, p := range pumps {
		hasHandled := slices.Contains(p.handled, id)
		allHandled = allHandled && hasHandled
		for _, r := range report.Receipts {
			if r.User == p.name && (r.State == "acknowledged") != hasHandled {
				t.Errorf("%s has handled %v, but its receipt for %s is %+v", p.name, p.handled, id, r)
			}
		}
		if rows := strings.Count(printed, "\n"+p.name+" "); rows != 1 {
			t.Errorf("gopush why has %d rows for %s, want 1:\n%s", rows, p.name, printed)
		}

		type list struct {
			Receipts []struct{ Acknowledged string }
		}
		saved := testkit.ParseJSON[list](t, testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+fleetKey+"/receipts?user="+p.name), ""))
		if len(saved.Receipts) != 1 || saved.Receipts[0].Acknowledged != message.FormatID(p.position) {
			t.Errorf("%s has the receipts %+v, want one at %d", p.name, saved, p.position)
		}
	}
	if (report.Receipt == "acknowledged") != allHandled || strings.Contains(printed, "as read") {
		t.Errorf("the receipt is %q; want no word of reading, and acknowledged = %t:\n%s", report.Receipt, allHandled, printed)
	}
}

// awaitUnacknowledged returns the users in the event about the command with the given ID.
func awaitUnacknowledged(t *testing.T, n *testkit.Node, id string) (users []string) {
	t.Helper()
	testkit.Eventually(t, "an event names "+id, func() bool {
		type event struct {
			Message string
			Users   []string
		}
		type page struct{ Messages []struct{ Payload event } }
		stored := testkit.ParseJSON[page](t, testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/%24gopush:events/messages"), ""))
		for _, m := range stored.Messages {
			if m.Payload.Message == id {
				users = m.Payload.Users
			}
		}
		return users != nil
	})
	return users
}

func TestFleetReportsWhatDevicesHaveHandled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, test := range map[string]func(t *testing.T, n *testkit.Node, steady, other *pump){
		"offline":   testFleetWithOfflineDevice,
		"hanging":   testFleetWithHangingDevice,
		"expiry":    testFleetWithExpiredCommand,
		"restart":   testFleetWithRestartedDevice,
		"new token": testFleetWithNewToken,
		"theft":     testFleetWithStolenDevice,
	} {
		// The connection records of a large fleet do not cover all devices.
		for _, keep := range []string{"7d", "0s"} {
			t.Run(name+"/records for "+keep, func(t *testing.T) {
				t.Parallel()
				n := testkit.StartNode(t, append(whyFlags(), "--auth", "token", "--events", "--records-keep", keep)...)
				test(t, n, startPump(n, "pump-7"), startPump(n, "pump-8"))
			})
		}
	}
}

func testFleetWithOfflineDevice(t *testing.T, n *testkit.Node, steady, other *pump) {
	other.leave()
	id := n.PushID(fleetKey, "shut", "?wake_after=10")
	steady.handleNext()
	if users := awaitUnacknowledged(t, n, id); !slices.Equal(users, []string{other.name}) {
		t.Errorf("the event names %q, want only %s", users, other.name)
	}
	expectTrueReports(t, n, id, steady, other)

	other.connect()
	other.handleNext()
	expectTrueReports(t, n, id, steady, other)
}

func testFleetWithHangingDevice(t *testing.T, n *testkit.Node, steady, other *pump) {
	id := n.PushID(fleetKey, "shut", "")
	steady.handleNext()
	other.conn.Next()
	expectTrueReports(t, n, id, steady, other)
}

func testFleetWithExpiredCommand(t *testing.T, n *testkit.Node, steady, other *pump) {
	other.leave()
	id := n.PushID(fleetKey, "shut", "?expire=2")
	steady.handleNext()
	testkit.Eventually(t, "the command expires", func() bool { return len(n.StoredMessages(fleetKey)) == 0 })
	expectTrueReports(t, n, id, steady, other)

	other.connect()
	other.conn.ExpectMatch(`\+g \d+\r\n`, 1)
	whyExpectCommand(n, 1, " 1 of 2 users.", fleetKey, id)

	later := n.PushID(fleetKey, "open", "")
	other.handleNext()
	expectTrueReports(t, n, id, steady, other)
	whyExpectCommand(n, 1, "Delivery is confirmed for 1 of 2 users.", fleetKey, id)
	steady.handleNext()
	expectTrueReports(t, n, later, steady, other)
}

// The command reaches the device's machine, but the program restarts before it has handled it.
func testFleetWithRestartedDevice(t *testing.T, n *testkit.Node, steady, other *pump) {
	id := n.PushID(fleetKey, "shut", "?expire=3")
	steady.handleNext()
	other.conn.Next()
	other.leave()
	testkit.Eventually(t, "the command expires", func() bool { return len(n.StoredMessages(fleetKey)) == 0 })

	other.connect()
	other.conn.ExpectMatch(`\+g \d+\r\n`, 1)
	n.PushID(fleetKey, "open", "")
	other.handleNext()
	expectTrueReports(t, n, id, steady, other)
}

func testFleetWithNewToken(t *testing.T, n *testkit.Node, steady, other *pump) {
	first := n.PushID(fleetKey, "1", "")
	steady.handleNext()
	other.handleNext()
	other.leave()
	other.fetchToken()

	second := n.PushID(fleetKey, "2", "")
	steady.handleNext()
	testkit.OpenStream(t, n.Public[0], "/v1/sub/"+fleetKey+"?device=main&token="+other.token).Expect(fleetKey, "2")
	other.connect()
	other.handleNext()
	expectTrueReports(t, n, first, steady, other)
	expectTrueReports(t, n, second, steady, other)
}

func testFleetWithStolenDevice(t *testing.T, n *testkit.Node, steady, stolen *pump) {
	pending := n.PushID(fleetKey, "open", "")
	steady.handleNext()
	stolen.conn.ReadMessage() // The stolen pump sends no receipt.

	for _, path := range []string{"/v1/users/" + stolen.name + "/tokens", "/v1/keys/" + fleetKey + "/receipts?user=" + stolen.name} {
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL(path), ""); a.Status != http.StatusOK {
			t.Fatalf("DELETE %s answers %d %s", path, a.Status, a.Body)
		}
	}
	stolen.conn.ExpectEnd("")
	n.ExpectTokenRejected(fleetKey, stolen.token, "-a\r\n")
	expectTrueReports(t, n, pending, steady)

	id := n.PushID(fleetKey, "shut", "")
	steady.handleNext()
	expectTrueReports(t, n, id, steady)
}

func TestRevokedTokenLeavesNoReceipt(t *testing.T) {
	testkit.ForEachStore(t, []string{"memory", "redis"}, func(t *testing.T, store []string) {
		n := testkit.StartNode(t, append(store, "--auth", "token")...)
		revoke := func(body string) {
			if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/"+fleetKey+"/tokens"), body); a.Status != http.StatusOK {
				t.Fatalf("revoking %q answers %d %s", body, a.Status, a.Body)
			}
		}
		expectReceipts := func(tokens, users int) {
			t.Helper()
			list := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+fleetKey+"/receipts"), "").Body
			if strings.Count(list, `"token"`) != tokens || strings.Count(list, `"user"`) != users {
				t.Errorf("the receipts are %s, want %d of tokens and %d of users", list, tokens, users)
			}
		}
		p := &pump{node: n, token: n.RegisterToken(fleetKey, "")}
		p.connect()
		n.PushID(fleetKey, "open", "")
		p.handleNext()
		p.leave()

		old := p.token
		p.token = n.RegisterToken(fleetKey, "")
		p.connect()
		p.acknowledge()
		revoke(fmt.Sprintf(`{"token":%q}`, old))
		id := n.PushID(fleetKey, "shut", "")
		p.handleNext()
		expectReceipts(1, 0)
		n.ExpectWhy(fleetKey, id, "delivered", "Acknowledged by 127.0.0.1:")

		user := &pump{node: n, name: "pump-7", position: p.position}
		user.fetchToken()
		user.connect()
		user.acknowledge()
		revoke("")
		expectReceipts(0, 1)
	})
}

// The devices that lack the command come last in the store.
func TestWhyCountsALargeFleet(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const key, size, lacking = "chat:fleet", 6000, 500
	n := testkit.StartNode(t, whyFlags()...)
	old, id := n.PushID(key, "1", ""), n.PushID(key, "2", "")
	err := parallel.Each(size, 16, func(i int) error {
		handled := id
		if i >= size-lacking {
			handled = old
		}
		token := whyToken(t, fmt.Sprintf("pump-%04d", i))
		answer, err := http.Post(n.PublicURL("/v1/ack/"+key+"?device=main&id="+handled+"&token="+token), "", nil)
		if err != nil {
			return err
		}
		return answer.Body.Close()
	})
	if err != nil {
		t.Fatal(err)
	}

	whyExpectCommand(n, 0, "Delivered to all 6,000 users.", key, old)
	const want = `Received by 5,500 of 6,000 users. Not received by user "pump-5500"`
	whyExpectCommand(n, 1, want, key, id)
	whyExpectCommand(n, 1, want, key)
}
