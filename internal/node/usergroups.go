package node

import (
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/usergroups"
)

// openUserGroups returns the service that keeps the consumer groups of users.
func (n *Node) openUserGroups(cfg *config.Config) *usergroups.Service {
	return usergroups.New(usergroups.Config{
		Groups: n.hub.Groups(n.userKeys.Groups()), Items: n.storage.store, Quota: n.quota, StoreTimeout: time.Duration(cfg.StoreTimeout),
		Limits: func() usergroups.Limits {
			c := n.settings.config()
			// One user must not take all places in a room, but may have many groups in a key that
			// nobody else reads.
			return usergroups.Limits{MaxPerKey: max(c.MaxDevicesPerUser, c.MaxDevicesPerKey/10), Keep: time.Duration(c.PositionsKeep)}
		},
	})
}
