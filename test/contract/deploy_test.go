package contract

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/testenv"
)

// delayAfterDeploy returns for how long docs/features/tokens.md lets a revoked token work on p
// after a deploy.
func delayAfterDeploy(p *contract.Path) time.Duration {
	if p.Protocol == contract.Redis && !p.IsLive() {
		return time.Minute
	}
	return 15 * time.Second
}

// A deploy replaces the node of a site, which has no cluster, by a new instance on the same store.
type deploy struct{ old *testkit.Node }

func TestTokenThatTheOldInstanceRevokesEndsAfterTheDeploy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	d := new(deploy)
	newRun().runScenario(t, "revocation/deploy", &scenario{
		kinds:    contract.RegisteredToken,
		settings: settings{store: inRedis},
		events:   []func(*site){d.startNew, d.stopOld},
		run:      d.revokeAtOld,
	})
}

func (d *deploy) startNew(w *site) {
	d.old = w.node
	w.startNode(d.old.T, d.old.T.TempDir())
}

func (d *deploy) stopOld(*site) {
	if err := d.old.Stop(); err != nil {
		d.old.T.Error(err)
	}
}

// revokeAtOld revokes a token at the old instance, while its client uses the new one.
func (d *deploy) revokeAtOld(c *cell) {
	c.awaitEvent()
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	idle, witness := r.admit(r.client(cred)), r.admit(r.newUser())

	body := fmt.Sprintf(`{"token":%q}`, cred.KeyToken)
	a := testkit.DoHTTP(c.t, "DELETE", d.old.AdminURL("/v1/keys/"+r.key+"/tokens"), body)
	if !strings.Contains(a.Body, `"revoked":1`) || !strings.Contains(a.Body, `"missing"`) {
		c.t.Fatalf("the old instance answers %d %s, want a revocation that misses the new one", a.Status, a.Body)
	}
	c.awaitEvent()
	c.awaitTime(time.Now().Add(delayAfterDeploy(c.path)))

	if c.path.Kind != contract.Notification { // Only the marker can show that a notification has ended.
		c.check("idle", func() string { return c.awaitLoss(idle) })
	}
	if c.path.IsLive() {
		r.expectDelivery(witness, r.pushMarker())
		c.check("marker", func() string { return c.findDelivery(idle, r.latest) })
	}
}
