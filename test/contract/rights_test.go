package contract

import (
	"cmp"
	"crypto/rand"
	"fmt"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// tryWithoutRights makes the path's request with each credential that must not be enough.
func tryWithoutRights(c *cell) {
	try := func(name string, kind contract.CredentialKind, namespace string, credential func(*room) contract.Credential) {
		if c.path.Accepts&kind == 0 {
			return
		}
		c.check(name, func() string {
			r := c.newRoom(namespace).fill()
			cred := credential(r)
			client := r.client(cred)
			if fault := r.findAccess(client, client.Ask()); fault != "" || c.path.Kind != contract.Write && !c.path.IsCharged {
				return fault
			}
			return r.findTraces(cred, "messages", "receipts", "groups", "webpush")
		})
	}
	flawed := func(name string, kind contract.CredentialKind, f flaw) {
		try(name, kind, c.namespaceFor(kind), func(r *room) contract.Credential { return r.credential(kind, f) })
	}
	refused := func(name string, kind contract.CredentialKind) {
		try(name, kind, c.namespaceFor(kind), func(r *room) contract.Credential {
			cred := r.credential(kind, flaw{})
			c.refuseInHook(cred)
			return cred
		})
	}

	r := c.openRoom()
	r.admit(r.newUser())
	try("anonymous", contract.UserJWT, c.namespaceFor(contract.UserJWT), func(*room) contract.Credential {
		return contract.Credential{User: "nobody in particular"}
	})
	flawed("jwt-for-other-key", contract.KeyJWT, flaw{otherKey: true})
	flawed("token-for-other-key", contract.RegisteredToken, flaw{otherKey: true})
	flawed("forged-key-jwt", contract.KeyJWT, flaw{secret: testkit.OtherSecret})
	flawed("forged-user-jwt", contract.UserJWT, flaw{secret: testkit.OtherSecret})
	flawed("forged-signature", contract.Signature, flaw{secret: testkit.OtherSecret})
	refused("connect-hook-refuses", contract.ConnectHook)
	refused("subscribe-hook-refuses", contract.SubscribeHook)
	refused("publish-hook-refuses", contract.PublishHook)
	if c.path.IgnoresKey {
		return
	}
	if c.path.NeedsAllow {
		flawed("jwt-without-allow", contract.KeyJWT, flaw{lacksAllow: true})
		flawed("hook-without-allow", contract.SubscribeHook, flaw{lacksAllow: true})
		try("closed-by-namespace", contract.KeyJWT, "no-publish:", func(r *room) contract.Credential {
			return r.credential(contract.KeyJWT, flaw{})
		})
	}
	try("user-without-token", contract.UserJWT, "token:", func(r *room) contract.Credential {
		return r.credential(contract.UserJWT, flaw{otherKey: true})
	})
	if c.path.Right != "" && !c.path.IsLive() {
		try("not-subscribed", contract.UserJWT, "subscribers:", func(r *room) contract.Credential {
			return r.credential(contract.UserJWT, flaw{})
		})
	}
	try("other-rights-only", contract.UserJWT, "no-"+cmp.Or(c.path.Right, "subscribe")+":", func(r *room) contract.Credential {
		return r.credential(contract.UserJWT, flaw{})
	})
}

// tryReservedKeys makes the path's request for keys whose namespace admits all users, but whose
// markers reserve them for others.
func tryReservedKeys(c *cell) {
	owner := rand.Text()
	shared := c.newRoomAt("users:room#somebody," + owner).fill()
	shared.admit(shared.client(shared.credential(c.kind, flaw{user: owner})))
	for name, r := range map[string]*room{"other-users": shared, "private": c.newRoom("$users:").fill()} {
		c.check(name, func() string {
			client := r.client(r.credential(c.kind, flaw{user: owner[1:]}))
			return r.findAccess(client, client.Ask())
		})
	}
}

// asksForListedKey reports whether a client of p, which could also send a token for the key, makes
// its own request for a listed key. A Centrifuge client is subscribed to such a key already.
func asksForListedKey(p *contract.Path) bool {
	return p.Accepts&contract.KeyJWT != 0 && (p.Protocol != contract.Centrifuge || p.Kind == contract.Read)
}

// onlyReads reports whether p needs no other rights than subscribe and history.
func onlyReads(p *contract.Path) bool {
	return p.Right == "" || p.Right == "subscribe" || p.Right == "history"
}

// useListedKey checks that a key in the claim "channels" can be read wherever a token for that key
// can, and that the claim gives no other right.
func useListedKey(c *cell) {
	expectRefusal := func(name, namespace string, f flaw) {
		c.check(name, func() string {
			r := c.newRoom(namespace).fill()
			client := r.client(r.credential(contract.UserJWT, f))
			return r.findAccess(client, client.Ask())
		})
	}
	if !onlyReads(c.path) {
		expectRefusal("other-right", "token:", flaw{listsKey: true})
		return
	}

	namespaces := []string{"token:"}
	if c.path.Kind == contract.Subscription || c.path.Kind == contract.Read {
		namespaces = append(namespaces, "no-namespace:")
	}
	for _, namespace := range namespaces {
		r := c.newRoom(namespace).fill()
		r.admit(r.client(r.credential(contract.UserJWT, flaw{listsKey: true})))
		expectRefusal("other-key", namespace, flaw{listsKey: true, otherKey: true})
	}
	if c.path.Right == "history" {
		expectRefusal("closed-history", "no-history:", flaw{listsKey: true})
	}
}

// findAccess returns a fault if the node has accepted the request of a client without access.
func (r *room) findAccess(client *contract.Client, isAccepted bool) string {
	switch p := r.c.path; {
	case !isAccepted || !p.ConfirmsRefusals:
	case p.Kind == contract.Notice:
		marker := r.pushMarker()
		isAccepted = r.c.happensWrongly(func() bool { return client.Has(marker.Text) })
	default:
		isAccepted = r.c.gets(client, r.latest)
	}
	if isAccepted {
		return fmt.Sprintf("the node serves the client, which has got %s", client)
	}
	return ""
}
