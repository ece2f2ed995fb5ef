package test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"
)

// Clients that resume together wait for memory, also if their first pages are much larger than
// usual. None of them is closed.
func TestLargeFirstPagesKeepWithinTheBudget(t *testing.T) {
	expectBoundedMemory(t, func(n *node) {
		const clients, messages, size = 60, 2, 1_000_000
		for range messages {
			n.push("backlog", `"`+strings.Repeat("x", size)+`"`, "?expire=600")
		}
		var peers []*rawConn
		for range clients {
			p := dialSmallBuffer(n.t, n.public[len(n.public)-1])
			p.send(encodeCommand("sub", "backlog", "600", "", "1", "0"))
			peers = append(peers, p)
		}
		var reading sync.WaitGroup
		for i, p := range peers {
			p.SetDeadline(time.Now().Add(4 * waitTimeout))
			reading.Go(func() {
				if _, err := io.CopyN(io.Discard, p.reader, messages*size); err != nil {
					n.t.Error(fmt.Errorf("client %d: %w", i, err))
				}
			})
		}
		reading.Wait()
	})
}
