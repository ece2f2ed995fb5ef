package limits

import (
	"fmt"
	"net"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// If an event loop has few connections, each of them is a large share of that loop's sample.
func TestNewcomersDoNotReplaceTheOnlyConnectionOfAnAddress(t *testing.T) {
	t.Parallel()
	const limit = 6
	n := testkit.StartNode(t, "--max-connections", fmt.Sprint(limit), "--loops", "2", "--trusted-proxies", "127.0.0.1/32")
	admitted := 0
	for i := range 50 {
		c, err := net.Dial("tcp", n.Public[0])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(c, "PROXY TCP4 192.0.2.%d 127.0.0.1 40000 443\r\n%s", 1+i, testkit.EncodeCommand("sub", "k", "60"))
		if _, err := c.Read(make([]byte, 1)); err == nil {
			admitted++
		}
	}
	if admitted == 0 || admitted > limit {
		t.Errorf("%d clients were admitted, want 1 to %d", admitted, limit)
	}
}
