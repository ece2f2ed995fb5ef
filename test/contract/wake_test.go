package contract

import (
	"encoding/json"
	"strings"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// wakeUps returns the scenario in which e ends the access of an offline user, whom the backend has
// so far been told to wake.
func wakeUps(e ending) scenario {
	return scenario{
		name: "wake-ups", kinds: contract.SubscribeHook | contract.Signature, settings: settings{hasEvents: true},
		applies: func(p *contract.Path) bool { return p.EnablesWakeUps },
		run: func(c *cell) {
			r := c.openRoom()
			cred := r.credential(c.kind, flaw{})
			witness := r.newUser()
			r.visit(r.client(cred), witness)
			if event := r.wake(witness); !strings.Contains(event, cred.User) {
				c.t.Fatalf("the wake-up omits the user %s, who has access: %s", cred.User, event)
			}
			e.end(r, cred, flaw{})
			c.check("idle", func() string {
				if event := r.wake(witness); strings.Contains(event, cred.User) {
					return "a later wake-up names the user: " + event
				}
				return ""
			})
			if e.after != nil {
				e.after(r, cred)
			}
		},
	}
}

// visit lets the clients make their requests and leave. Subscribers first acknowledge a new message.
func (r *room) visit(clients ...*contract.Client) {
	for _, client := range clients {
		defer r.admit(client).Disconnect()
	}
	if r.c.path.Kind != contract.Subscription {
		return
	}
	m := r.push()
	for _, client := range clients {
		r.expectDelivery(client, m)
		client.Acknowledge(m)
		testkit.Eventually(r.c.t, "the node has the client's position", func() bool {
			receipts := r.c.callAdmin("GET", "/v1/keys/"+r.key+"/receipts?user="+userOf(client.Credential), "")
			return strings.Contains(receipts.Body, message.FormatID(m.ID))
		})
	}
}

// wake pushes a message that nobody acknowledges, and returns its event, which names the witness.
func (r *room) wake(witness *contract.Client) (event string) {
	m := r.pushWith("3600&wake_after=1", 0)
	r.c.awaitTime(time.Now().Add(time.Second))
	testkit.Eventually(r.c.t, "the backend is told to wake a user with access", func() bool {
		event = r.c.findEvent(func(e string) bool { return strings.Contains(e, m.Text) && strings.Contains(e, witness.User) })
		return event != ""
	})
	return event
}

// findEvent returns the first wanted event for the backend, or "".
func (c *cell) findEvent(isWanted func(event string) bool) string {
	var page struct{ Messages []json.RawMessage }
	if err := json.Unmarshal([]byte(c.callAdmin("GET", "/v1/keys/$gopush:events/messages?limit=1000", "").Body), &page); err != nil {
		c.t.Fatal(err)
	}
	for _, event := range page.Messages {
		if isWanted(string(event)) {
			return string(event)
		}
	}
	return ""
}

// checkEvents checks that only the event user.offline still names an erased user.
func checkEvents(r *room, cred contract.Credential) {
	namesUser := func(e string) bool { return strings.Contains(e, cred.User) && !strings.Contains(e, "user.offline") }
	r.c.check("events", func() string {
		if !testkit.Poll(func() bool { return r.c.findEvent(namesUser) == "" }) {
			return "an event still names the user: " + r.c.findEvent(namesUser)
		}
		return ""
	})
}
