package contract

import (
	"fmt"
	"strings"
	"time"

	"gopush/internal/testkit"
)

// largeMessageBytes is more than a socket holds, and less than the default limits.
const largeMessageBytes = 800 << 10

// sendOversizedInput makes requests that would be accepted, if a part of them were not too large.
func sendOversizedInput(c *cell) {
	r := c.openRoom()
	r.admit(r.newUser())
	if !c.path.IgnoresKey {
		c.check("key", func() string {
			long := &room{c: c, key: r.key + strings.Repeat("x", 256), latest: r.latest}
			client := long.newUser()
			return r.findAccess(client, client.Ask())
		})
	}
	if c.path.Right == "publish" {
		c.check("message", func() string {
			client := r.newUser()
			client.Payload = strings.Repeat("x", 4097)
			return r.findAccess(client, client.Ask())
		})
	}
}

const (
	maxMemoryBytes = 16 << 20
	plannedBytes   = 2 * maxMemoryBytes // as docs/operate/run.md says
	// stalledClients hold more than plannedBytes if each has its own copy of a large message.
	stalledClients = 48
)

// stallClients lets many clients ask for a large message without reading it.
func stallClients(c *cell) {
	r := c.newRoom(c.namespaceFor(c.kind))
	isStored := beginsWithStoredMessages(c.path)
	if isStored {
		r.pushWith("", largeMessageBytes)
		r.prepare()
		r.admit(r.newUser())
		if r.isStream { // The node answers for a closed stream without an event loop.
			c.callAdmin("POST", r.streamPath(), "", "Stream-Closed", "true")
		}
	} else {
		reader := r.admit(r.fill().newUser())
		r.expectDelivery(reader, r.pushWith("", largeMessageBytes))
	}
	before := c.liveHeap()
	for range stalledClients {
		client := r.newUser()
		if client.Stall(); isStored {
			client.Send()
		} else {
			r.admit(client)
		}
	}
	if !isStored {
		r.pushWith("", largeMessageBytes)
	}
	c.check("memory", func() string {
		if growth := c.measureGrowth(before); growth > plannedBytes {
			return fmt.Sprintf("%d stalled clients take %d MiB", stalledClients, growth>>20)
		}
		return ""
	})
}

// measureGrowth returns by how many bytes the node's heap has grown. The node may not have handled
// all requests yet, or need more memory while it does, so the function waits for the expected
// result.
func (c *cell) measureGrowth(before int) (growth int) {
	c.awaitTime(time.Now().Add(shortWait))
	testkit.Poll(func() bool {
		growth = c.liveHeap() - before
		return growth <= plannedBytes
	})
	return growth
}

// liveHeap returns the bytes of the node's heap after a garbage collection.
func (c *cell) liveHeap() int {
	testkit.DoHTTP(c.t, "GET", c.node().OpsURL("/debug/pprof/heap?gc=1"), "")
	bytes, ok := c.node().Stat("memory")["heap_alloc"].(float64)
	if !ok {
		c.t.Fatal("the node does not report its heap")
	}
	return int(bytes)
}

// useUpShare lets one user store data in ever new keys, until the node refuses because of the
// share.
func useUpShare(c *cell) {
	const enough = 1000 // requests, which store several times the share
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	r.admit(r.client(cred))
	c.check("refused", func() string {
		for range enough {
			client := c.openRoom().client(cred)
			if !client.Ask() {
				// The node estimates the sizes, so the limit for all clients may be reached first.
				if got := client.String(); !strings.Contains(got, "share of the store") && !strings.Contains(got, "client_store_bytes") {
					c.t.Fatalf("the user is refused for another reason than the share: %s", client)
				}
				return ""
			}
			client.Disconnect()
		}
		return fmt.Sprintf("the node accepts %d requests of one user", enough)
	})
}
