package test

import (
	"strings"
	"testing"
)

// A key has more clients than fit in one list of connections. None of them is mistaken for a client
// whose node was killed.
func TestWhyOfLargeRoom(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	const clients = 1200
	all := make([]*rawConn, clients)
	for i := range all {
		all[i] = dial(t, n.public[0])
		all[i].send(encodeCommand("sub", "room", "60", "", "1"))
	}
	for _, p := range all {
		p.expect("+h\r\n")
	}
	n.expectWhy("room", n.pushID("room", "1", ""), "delivered", "Delivered to all 1,200 clients")
	if a := doHTTP(t, "GET", n.adminURL("/v1/keys/room/connections?limit=50"), ""); strings.Contains(a.body, "killed") {
		t.Errorf("a connection is listed as that of a killed node: %s", a.body)
	}
}
