package contract

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/testenv"
)

func TestConnectionsOfOneUserAreLimitedOnEveryPath(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRun()
	for _, s := range forEachKind(allKinds&^contract.PublishHook, scenario{
		run: exceedUserLimit, settings: settings{lines: "max_connections_per_user = 2"},
		applies: func(p *contract.Path) bool {
			// The connection of a Pusher client has a user only after it has signed in.
			return p.Kind == contract.Subscription && p.Name != "pusher-anonymous" && p.Name != "pusher-presence"
		},
	}) {
		t.Run(s.name, func(t *testing.T) { r.runScenario(t, s.name, &s) })
	}
}

func exceedUserLimit(c *cell) {
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	awaitConnections := func(want int) {
		testkit.Eventually(c.t, "the node lists the user's connections", func() bool {
			return len(c.node().Connections("?key="+r.key+"&user="+userOf(cred), "").Connections) == want
		})
	}
	// Another connection of the same device may have acknowledged the stored message already.
	admitAgain := func() *contract.Client {
		client := r.client(cred)
		if !c.path.IsDevice {
			return r.admit(client)
		}
		if !client.Ask() {
			c.t.Fatalf("a device with access is refused, and has got %s", client)
		}
		return client
	}
	first, second := r.admit(r.client(cred)), admitAgain()
	awaitConnections(2)

	refused := r.client(cred)
	refused.Ask()
	testkit.Eventually(c.t, "the third connection ends", refused.HasEnded)
	// Over TCP, the subscriber protocol has no way to give a reason.
	if c.path.Protocol != contract.Subscriber && !refused.Has("max_connections_per_user") && !refused.Has("connection limit") {
		c.t.Errorf("the third connection is not told the reason, and has got %s", refused)
	}
	otherUser := r.admit(r.newUser())

	first.Disconnect()
	awaitConnections(1)
	successor := admitAgain()
	awaitConnections(2)
	stored, live := r.latest, r.push()
	for _, client := range []*contract.Client{second, otherUser, successor} {
		r.expectDelivery(client, live)
	}
	if refused.Has(stored.Text) || refused.Has(live.Text) {
		c.t.Errorf("the third connection has got %s", refused)
	}
}
