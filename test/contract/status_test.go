package contract

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// reportTime is the time within which the status must name a system that keeps failing.
const reportTime = 45 * time.Second

// failure returns the scenario in which a system that the named path calls keeps failing. The
// status must then have a problem whose text contains the given word. The status describes the
// whole node, so each system is tried with one path only.
func failure(name, path string, kind contract.CredentialKind, word string, breakSystem func(*site)) scenario {
	return scenario{
		name: name, kinds: kind, applies: func(p *contract.Path) bool { return p.Name == path },
		settings: settings{hasWebhook: kind == contract.Signature},
		run: func(c *cell) {
			r := c.openRoom()
			r.admit(r.client(r.credential(c.kind, flaw{})))
			breakSystem(c.site)
			c.check("problem", func() (fault string) {
				c.pause(func() { fault = c.awaitProblem(word) })
				return fault
			})
		},
	}
}

// awaitProblem uses the path once a second, and returns a fault unless the status gets a problem
// whose text contains word.
func (c *cell) awaitProblem(word string) string {
	deadline := time.Now().Add(reportTime + testkit.WaitTimeout)
	for tick := time.Tick(time.Second); time.Now().Before(deadline); <-tick {
		r := c.openRoom()
		client := r.client(r.credential(c.kind, flaw{}))
		client.Ask()
		r.pushMarker()
		client.Disconnect()
		for _, p := range c.node().Status().Problems {
			if strings.Contains(strings.ToLower(p.Text), word) {
				return ""
			}
		}
	}
	return fmt.Sprintf("the status is %s, without a problem that says %q", c.node().Status(), word)
}

func breakHook(path string) func(*site) { return func(w *site) { w.hooks.brokenPath.Store(path) } }

func breakPushService(w *site) { w.push.RespondWithStatus(http.StatusInternalServerError) }

func breakPhoneService(w *site) {
	w.phones.BeforeAnswer(func(testkit.PhoneNotification) { panic(http.ErrAbortHandler) })
}
