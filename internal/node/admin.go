package node

import "gopush/internal/admin"

// openAdmin creates n.admin, which serves the routes for operators. Call it before the gateway and
// the cluster run.
func (n *Node) openAdmin() {
	n.gateway.NameProtocols(protocolName)
	n.monitor.quota = n.quota
	cfg := admin.Config{
		Nodes: n.peers(), Hub: n.hub, Gateway: n.gateway, Groups: n.storage.store, Records: n.records, Journal: &n.audit.journal, Schedules: n.schedules,
		Devices: n.devices, Users: n.users, UserKeys: n.userKeys, Access: n.settings.access,
		Receipts: n.positions, Wake: n.wake, Streams: n.streamService, Rosters: n.rosters, ResumeOf: n.settings.resumeOf,
		Drain: n.drain, Monitor: n.monitor, Settings: n.settings.adminSettings, Now: n.faults.now(), Log: partLogger(n.log, "web"),
		LastLoss: n.storage.losses.lastLoss, ErasedWith: n.settings.ownerOf,
	}
	if n.member != nil {
		cfg.Cluster = adminCluster{n.member, n.settings, n.ownStats}
	} else if lease := n.storage.lease; lease != nil {
		cfg.WasShared = lease.WasShared
	}
	n.admin = admin.New(cfg)
	n.tasks = append(n.tasks, n.admin.Run)
}
