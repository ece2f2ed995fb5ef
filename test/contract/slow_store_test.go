package contract

import (
	"slices"
	"time"

	"gopush/internal/testkit/contract"
)

// slowStore returns the scenario in which e ends the access of a user whose request waits for the
// store. The node gets no answers from the store meanwhile, so an ending that uses the store needs
// throughPeer. The events are those that e waits for.
func slowStore(name string, kinds contract.CredentialKind, e ending, events ...func(*site)) scenario {
	return scenario{
		name: name, kinds: kinds, run: e.runWithSlowStore, needsQuiet: true,
		applies:  func(p *contract.Path) bool { return beginsWithStoredMessages(p) || p.Kind == contract.Count },
		settings: settings{store: inSlowRedis, lacksWebPush: true},
		events:   slices.Concat([]func(*site){(*site).holdStore}, events, []func(*site){(*site).releaseStore}),
	}
}

// throughPeer makes the backend in s call a second node, whose store is never slow.
func throughPeer(s scenario) scenario {
	s.settings.hasPeer = true
	return s
}

func (e ending) runWithSlowStore(c *cell) {
	r, f := c.openRoom(), flaw{}
	if e.flaw != nil {
		f = e.flaw(c)
	}
	cred := r.credential(c.kind, f)
	r.admit(r.newUser())
	client, witness := r.client(cred), r.newUser()
	if c.path.Accepts&contract.KeyJWT != 0 { // No reload affects this namespace.
		other := c.newRoom("token:").fill()
		witness = other.client(other.credential(contract.KeyJWT, flaw{}))
	}
	c.isUrgent = true // The node gives up on a Redis that has not answered for two seconds.
	c.awaitEvent()
	client.Send()
	witness.Send()
	// Nothing shows that the request has reached the store. If it has not, it is refused anyway.
	c.awaitTime(time.Now().Add(shortWait / 4))
	e.end(r, cred, f)
	c.awaitEvent()
	if !witness.Answer() { // On a busy machine, the node may have given up on the store.
		c.t.Logf("the cell shows nothing, because a client with access is refused too: %s", witness)
	}
	c.check("waiting", func() string {
		switch isAccepted := client.Answer(); {
		case !isAccepted || !c.path.IsLive():
			return r.findAccess(client, isAccepted)
		case e.settle != nil:
			return c.awaitLoss(client)
		}
		return c.findDelivery(client, r.push())
	})
}
