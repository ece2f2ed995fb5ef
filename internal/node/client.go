package node

import (
	"net/http"

	"gopush/internal/fair"
	"gopush/internal/message"
	"gopush/internal/web"
)

// checkClient returns the verified token of the client that sent r to a public listener. It returns
// an error if that client may not subscribe to key.
func (n *Node) checkClient(r *http.Request, key string) (message.VerifiedToken, error) {
	pass, err := n.access.guard.CheckClient(r, fair.AddressOf(n.gateway.ClientOf(r).Addr()), key, web.ClientToken(r))
	return pass, explainHookFailure(err)
}
