package admin

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A key has more subscribers than fit into one page of the connection list. /v1/why must not
// mistake the remaining subscribers for clients whose node was killed.
func TestAloneWhyOfLargeRoom(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	const clients = 1200
	all := make([]*testkit.RawConn, clients)
	for i := range all {
		all[i] = testkit.Dial(t, n.Public[0])
		all[i].Send(testkit.EncodeCommand("sub", "room", "60", "", "1"))
	}
	for _, p := range all {
		p.Expect("+h\r\n")
	}
	n.ExpectWhy("room", n.PushID("room", "1", ""), "delivered", "Delivered to all 1,200 clients")
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/room/connections?limit=50"), ""); strings.Contains(a.Body, "killed") {
		t.Errorf("a connection is listed as that of a killed node: %s", a.Body)
	}
}
