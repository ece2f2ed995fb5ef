package contract

import (
	"fmt"
	"strings"
	"time"

	"gopush/internal/testkit/contract"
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
	plannedBytes   = 2*maxMemoryBytes + 16<<20 // with cache_bytes, as docs/operate/capacity.md says
	// stalledClients hold more than plannedBytes if each has its own copy of a large message.
	stalledClients = 72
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
	before := c.node().PeakHeap()
	for range stalledClients {
		client := r.newUser()
		client.Stall()
		if isStored {
			client.Send()
		} else {
			r.admit(client)
		}
	}
	if !isStored {
		r.pushWith("", largeMessageBytes)
	}
	c.check("memory", func() string {
		c.awaitTime(time.Now().Add(shortWait))
		c.node().AwaitQuietHeap()
		growth := c.node().PeakHeap() - before
		c.t.Logf("the peak of the heap has grown by %d MiB", growth>>20)
		if growth > plannedBytes {
			return fmt.Sprintf("%d stalled clients take up to %d MiB", stalledClients, growth>>20)
		}
		return ""
	})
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
			r := c.openRoom()
			if c.kind == contract.KeyJWT { // The user needs a token for each key.
				cred = r.credential(c.kind, flaw{user: cred.User})
			}
			client := r.client(cred)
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
