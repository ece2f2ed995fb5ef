package contract

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A visitor is a column of the table of access.
type visitor struct {
	name string
	kind contract.CredentialKind // 0 for an anonymous client
	flaw flaw
}

var visitors = []visitor{
	{"anonymous", 0, flaw{}},
	{"user", contract.UserJWT, flaw{}},
	{"listed", contract.UserJWT, flaw{listsKey: true}},
	{"listed-for-other-key", contract.UserJWT, flaw{listsKey: true, otherKey: true}},
	{"forged-list", contract.UserJWT, flaw{listsKey: true, secret: testkit.OtherSecret}},
	{"key-jwt", contract.KeyJWT, flaw{}},
	{"registered-token", contract.RegisteredToken, flaw{}},
	{"cookie", contract.ConnectHook, flaw{}},
	{"listed-cookie", contract.ConnectHook, flaw{listsKey: true}},
	{"subscribe-hook", contract.SubscribeHook, flaw{}},
}

// visitedPrefixes has the prefixes of the keys in the table of access, for each value of the setting
// auth. That setting does not matter where a namespace sets all rights.
var visitedPrefixes = map[string][]string{
	"none": {"no-namespace:", "$no-namespace:", "only-presence:", personalPrefix},
	"token": {
		"no-namespace:", "only-presence:", personalPrefix, "token:", "users:", "users:#", "hook:", "publish-hook:", "subscribers:",
		"no-subscribe:", "no-history:", "no-presence:", "no-publish:",
	},
}

// This test makes the request of every path with every credential in every namespace. The results
// must equal those of the latest release.
func TestTableOfAccessEqualsThatOfTheRelease(t *testing.T) {
	testenv.Slow(t)
	released := server.Released(t)

	for auth, prefixes := range visitedPrefixes {
		t.Run(auth, func(t *testing.T) {
			before, now := startSite(t, settings{auth: auth, lines: personalSetting, binary: released}), startSite(t, settings{auth: auth, lines: personalSetting})
			for _, p := range contract.Paths() {
				if p.Protocol == contract.Pusher || strings.HasSuffix(p.Name, "-listed") {
					continue // Pusher has no namespaces, and the visitors cover the lists of keys.
				}
				t.Run(p.Name, func(t *testing.T) {
					t.Parallel()
					compareAccess(&cell{t: t, path: p, site: before}, &cell{t: t, path: p, site: now}, prefixes)
				})
			}
		})
	}
}

func compareAccess(before, now *cell, prefixes []string) {
	t, p := now.t, now.path
	for _, prefix := range prefixes {
		for _, v := range visitors {
			if v.kind != 0 && v.kind&p.Accepts == 0 {
				continue
			}

			was, is := before.serves(v, prefix), now.serves(v, prefix)
			t.Logf("%s in %s was served: %t, and is served: %t", v.name, prefix, was, is)
			if is != was {
				t.Errorf("the access of the client %s to %s has changed from %t to %t", v.name, prefix, was, is)
			}
		}
	}
}

// serves reports whether the node accepts the request of v for a new key with the given prefix.
func (c *cell) serves(v visitor, prefix string) bool {
	r := c.newRoom(prefix).fill()
	client := r.client(r.credential(v.kind, v.flaw))
	defer client.Disconnect()
	isAccepted := client.Ask()
	if c.path.Kind == contract.Notice {
		return isAccepted // Waiting for a notice that does not come would take a second.
	}
	return r.findAccess(client, isAccepted) != ""
}
