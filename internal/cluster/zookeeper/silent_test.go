package zookeeper_test

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// Two of four servers accept connections but never answer, and then the server in use goes silent
// too. The client must find the only working server before its session expires.
func TestSessionSurvivesSilentServers(t *testing.T) {
	t.Parallel()
	// Each server gets a twelfth of the timeout to answer, which must outlast a stall.
	const timeout = 24 * time.Second
	srv := server.StartZooKeeper(t)
	var proxies []*registrytest.Proxy
	var addrs []string
	for range 4 {
		proxies = append(proxies, registrytest.NewProxy(t, srv.Addr))
		addrs = append(addrs, proxies[len(proxies)-1].Addr)
	}
	for _, proxy := range proxies[1:] {
		proxy.Freeze()
	}
	p := startWith(t, openWith(t, addrs, "", timeout, cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}}))
	if err := p.Join(p.ctx); err != nil {
		t.Fatal(err)
	}
	watcher := start(t, srv.Addr, "", cluster.Node{Name: "n2"})
	watcher.wantReport(t, cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}})
	conn := newClient(t, srv.Addr)
	before, _, err := conn.Children("/gopush-cluster-comet/n1")
	if err != nil {
		t.Fatal(err)
	}
	proxies[0].Freeze()
	proxies[1].Thaw()
	// This call returns only after the client has reached a working server.
	if err := p.RegisterMessage(p.ctx, []string{"10.0.0.1:6970"}, 1); err != nil {
		t.Fatal(err)
	}
	if after, _, err := conn.Children("/gopush-cluster-comet/n1"); err != nil || len(after) != 1 || after[0] != before[0] {
		t.Errorf("registered before as %q, after as %q, %v; want the session to have survived", before, after, err)
	}
	select {
	case nodes := <-watcher.reports:
		t.Errorf("reported %v, want nothing", nodes)
	default:
	}
}
