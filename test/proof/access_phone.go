package proof

import (
	"context"
	"fmt"
	"net/http"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// A phone belongs to a member, and gets its notifications through a mock.
type phone struct {
	app, token string
	services   *testkit.PhoneServices
}

// newPhones returns a phone of each app for a user, or nil if the run has no phones.
func (a *accessLoad) newPhones(user string) (phones []phone) {
	if a.Phones == nil {
		return nil
	}
	for _, app := range []string{"ios", "android", "expo"} {
		phones = append(phones, phone{app, testkit.PhoneToken(app, user), a.Phones})
	}
	return phones
}

// registerPhones registers the phones of m through one node. It stops at the first error.
func (a *accessLoad) registerPhones(ctx context.Context, m *member, n *Node) error {
	for _, p := range m.phones {
		body := fmt.Sprintf(`{"app":%q,"token":%q}`, p.app, p.token)
		if err := a.send(ctx, request{http.MethodPost, n.Public + "/v1/phones", m.token, body}, nil); err != nil {
			return err
		}
	}
	return nil
}

// notifiedIDs returns the IDs of the messages for which the phone has got a notification.
func (p phone) notifiedIDs() (ids []int64) {
	for _, n := range p.services.For(p.token) {
		id, _ := message.ParseID(n.ID) // A malformed ID belongs to no message.
		ids = append(ids, id)
	}
	return ids
}
