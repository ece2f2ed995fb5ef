package contract

import (
	"cmp"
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
	try("user-without-token", contract.UserJWT, "token:", func(r *room) contract.Credential {
		return r.credential(contract.UserJWT, flaw{otherKey: true})
	})
	flawed("jwt-for-other-key", contract.KeyJWT, flaw{otherKey: true})
	flawed("token-for-other-key", contract.RegisteredToken, flaw{otherKey: true})
	flawed("forged-key-jwt", contract.KeyJWT, flaw{secret: testkit.OtherSecret})
	flawed("forged-user-jwt", contract.UserJWT, flaw{secret: testkit.OtherSecret})
	flawed("forged-signature", contract.Signature, flaw{secret: testkit.OtherSecret})
	refused("connect-hook-refuses", contract.ConnectHook)
	refused("subscribe-hook-refuses", contract.SubscribeHook)
	refused("publish-hook-refuses", contract.PublishHook)
	try("other-rights-only", contract.UserJWT, "no-"+cmp.Or(c.path.Right, "subscribe")+":", func(r *room) contract.Credential {
		return r.credential(contract.UserJWT, flaw{})
	})
}

// findAccess returns a fault if the node has accepted the request of a client without access.
func (r *room) findAccess(client *contract.Client, isAccepted bool) string {
	if isAccepted && (!r.c.path.ConfirmsRefusals || r.c.gets(client, r.latest)) {
		return fmt.Sprintf("the node serves the client, which has got %s", client)
	}
	return ""
}
