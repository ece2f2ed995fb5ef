package limits

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// Clients that resume together wait until the memory budget has room for their backlogs, even if
// the first page of stored messages is much larger than usual. No client is closed.
func TestLargeFirstPagesKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *testkit.Node) {
		const clients, messages, size = 60, 2, 1_000_000
		for range messages {
			n.Push("backlog", `"`+strings.Repeat("x", size)+`"`, "?expire=600")
		}
		var peers []*testkit.RawConn
		for range clients {
			p := testkit.DialSmallBuffer(n.T, n.Public[len(n.Public)-1])
			p.Send(testkit.EncodeCommand("sub", "backlog", "600", "", "1", "0"))
			peers = append(peers, p)
		}
		var reading sync.WaitGroup
		for i, p := range peers {
			// The small buffer has kept the pages in the node so far. From now on the client must read
			// quickly, because the node closes clients if no page is freed for five seconds.
			p.SetReadBuffer(1 << 20)
			p.SetDeadline(time.Now().Add(4 * testkit.WaitTimeout))
			reading.Go(func() {
				if _, err := io.CopyN(io.Discard, p.Reader, messages*size); err != nil {
					n.T.Error(fmt.Errorf("client %d: %w; the node has logged:\n%s", i, err, n.Stderr))
				}
			})
		}
		reading.Wait()
	})
}
