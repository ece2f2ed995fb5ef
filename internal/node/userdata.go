package node

import (
	"gopush/internal/feature/outbox"
	"gopush/internal/feature/userdata"
	"gopush/internal/feature/usergroups"
)

// openUserData creates n.userData. Call it after openErasure.
func (n *Node) openUserData(groups *usergroups.Service) {
	n.userData = userdata.New(userdata.Config{
		Access: n.settings.access, Users: n.users, Index: n.userKeys, Keys: n.hub, Streams: n.streamService,
		Schedules: n.schedules, Positions: n.positions, Groups: groups, Devices: n.devices, Wake: n.wake,
		Erasure: n.erasure, Outbox: func() *outbox.Relay { return n.outbox }, Log: partLogger(n.log, "users"),
	})
}
