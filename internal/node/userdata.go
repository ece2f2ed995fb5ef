package node

import (
	"gopush/internal/feature/userdata"
	"gopush/internal/feature/usergroups"
)

// openUserData creates n.userData. Call it when the features with data of users exist.
func (n *Node) openUserData(groups *usergroups.Service) {
	n.userData = userdata.New(userdata.Config{
		Access: n.settings.access, Users: n.users, Index: n.userKeys, Keys: n.hub, Streams: n.streamService,
		Schedules: n.schedules, Positions: n.positions, Groups: groups, Devices: n.devices, Wake: n.wake,
		Log: partLogger(n.log, "users"),
	})
}
