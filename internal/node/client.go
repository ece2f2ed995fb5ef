package node

import (
	"net/http"

	"gopush/internal/fair"
	"gopush/internal/message"
	"gopush/internal/web"
)

// checkClient returns the pass of the client that sent r to a public listener, or an error unless
// that client may subscribe to key.
func (n *Node) checkClient(r *http.Request, key string) (message.VerifiedToken, error) {
	pass, err := n.access.guard.CheckClient(r, fair.AddressOf(n.gateway.ClientOf(r).Addr()), key, web.ClientToken(r))
	return pass, explainHookFailure(err)
}
