package clients

import (
	"net/http"

	"gopush/internal/feature/inbox"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// InboxReader is like Subscriber, but the client must also be allowed to read the history.
func (h *HTTP) InboxReader(r *http.Request, key string) (grant.Grant, error) {
	if err := h.CheckLease(); err != nil {
		return grant.Grant{}, err
	}
	return h.admitSubscriber(r, key, inbox.Rights)
}

// InboxReader returns the grant of a client that may list its inbox in key, and its read marker.
func (sv *Service) InboxReader(s gateway.Session, key string, do *gateway.Step) (grant.Grant, message.Holder, error) {
	return sv.holderWith(s, key, inbox.Rights, "", do)
}
