package peers

import "gopush/internal/message"

// RequireInbox returns a *message.UpgradeError if some nodes run a version before 0.5.0. Such nodes
// know nothing of marks, replacements, schedules and phones. RequireInbox does not block.
func RequireInbox(nodes Nodes) error {
	if cluster, ok := nodes.(interface{ WithoutInbox() []string }); ok {
		if names := cluster.WithoutInbox(); len(names) > 0 {
			return &message.UpgradeError{Nodes: names}
		}
	}
	return nil
}

// BeforeVersion6 returns the sorted names of the nodes that run a version before 0.6.0. It does not
// block.
func BeforeVersion6(nodes Nodes) []string {
	if cluster, ok := nodes.(interface{ BeforeVersion6() []string }); ok {
		return cluster.BeforeVersion6()
	}
	return nil
}
