package node

import (
	"context"
	"iter"

	"gopush/internal/feature/notices"
)

// openNotices creates n.notices.
func (n *Node) openNotices() {
	n.notices = notices.New(n.peers(), func(ctx context.Context) iter.Seq[int] {
		return n.gateway.ReloadLists(ctx) // n.gateway is opened later.
	})
	n.tasks = append(n.tasks, n.notices.Run)
}
