package links

import (
	"cmp"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

// startSmallNode returns a site without a link, whose node allows 32 MiB in its sockets.
func startSmallNode(t *testing.T, on *lab.Host) *site {
	program := on.Command("env", "GOMEMLIMIT=256MiB", cmp.Or(*otherBinary, testkit.BinaryPath())).Args
	n := testkit.StartNodeWith(t, t.TempDir(), program, "--public", on.Addr(port), "--public-without-auth", "--store", "memory")
	backend := &http.Client{Transport: &http.Transport{DialContext: on.DialContext}}
	return &site{t: t, admin: n.AdminURL(""), backend: backend}
}

// resumeFrom connects a subscriber that asks for all messages of key.
func resumeFrom(t *testing.T, client, server *lab.Host, key string) net.Conn {
	c, err := client.DialContext(t.Context(), "tcp", server.Addr(port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(patience))
	io.WriteString(c, testkit.EncodeCommand("sub", key, "3600", "", "1", "0"))
	return c
}

// downloadBesideCrowd checks that a client gets a backlog over one connection, while a crowd
// that does not read makes the node's memory short. It logs the client's rate.
func downloadBesideCrowd(t *testing.T, client, server *lab.Host, messages int) {
	const size = 60_000
	s := startSmallNode(t, server)
	push := func(key string, count int) {
		for range count {
			s.call("POST", "/v1/push/"+key+"?expire=3600", `"`+strings.Repeat("x", size)+`"`)
		}
	}
	push("backlog", messages)
	for range 200 {
		resumeFrom(t, server, server, "crowd")
	}
	c, began := resumeFrom(t, client, server, "backlog"), time.Now()
	done := make(chan error, 1)
	go func() {
		_, err := io.CopyN(io.Discard, c, int64(messages)*size)
		done <- err
	}()
	push("crowd", 8)
	if err := <-done; err != nil {
		t.Fatalf("the download has failed after %v: %v", time.Since(began), err)
	}
	t.Logf("%.0f kbit/s", float64(messages)*size*8/1000/time.Since(began).Seconds())
}

func TestSlowLinkOutlastsStalledCrowd(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	link := newSite(t, subject{}).link
	downloadBesideCrowd(t, link.Client, link.Server, 3)
}

func TestDistantLinkOutlastsStalledCrowd(t *testing.T) {
	testenv.Repetition(t)
	testenv.Need(t, "network namespaces", lab.CheckPrerequisites)
	t.Parallel()
	network, err := lab.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(network.Close)
	hosts := make([]*lab.Host, 2)
	for i, name := range []string{"client", "server"} {
		if hosts[i], err = network.Host(name); err != nil {
			t.Fatal(err)
		}
	}
	distance := lab.BothWays(hosts[:1], hosts[1:], lab.Rule{Delay: 100 * time.Millisecond})
	if err := network.Fault("distance", distance...).Inject(t.Context()); err != nil {
		t.Fatal(err)
	}
	downloadBesideCrowd(t, hosts[0], hosts[1], 800)
}
