package admin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"gopush/internal/admin/health"
)

// mergeReports combines the reports of all nodes into the status of the cluster.
func mergeReports(a clusterReports) Status {
	s := Status{Time: a.fetchedAt.UTC(), State: "working", Nodes: []NodeStatus{}, Missing: append([]string{}, a.missing...)}
	for i := range a.reports {
		s.Nodes = append(s.Nodes, a.reports[i].Node)
		s.Dependencies = append(s.Dependencies, a.reports[i].Dependencies...)
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Name, b.Name) })
	s.Dependencies = mergeDependencies(s.Dependencies)
	s.Problems, s.Space = collectProblems(a), mergeSpace(a.reports)
	if slices.ContainsFunc(s.Problems, func(p Problem) bool {
		return p.Level == health.Critical && (p.Code != "down" || !ownAllKeys(a.reports))
	}) {
		s.State = "failing"
	}
	return s
}

// ownAllKeys reports whether the reporting nodes together own all keys. If so, a node that is down
// does not affect the service.
func ownAllKeys(reports []nodeReport) bool {
	sum := 0.0
	for i := range reports {
		sum += reports[i].Node.Share
	}
	return sum > 0.99 // allow for rounding in each node's share
}

// nodeProblem is a problem together with the name of the affected node. An empty name means all
// nodes.
type nodeProblem struct {
	health.Problem
	node string
}

// collectProblems returns the problems of all nodes, the most important first.
func collectProblems(a clusterReports) []Problem {
	found, down := clockProblems(a.wrongClocks), downNodes(a.reports)
	found = slices.Concat(found, listProblems(a), keptOutProblems(a.reports), drainProblems(a.reports))
	for name, since := range down {
		found = append(found, nodeProblem{downProblem(name, since, a.reports), name})
	}
	for _, name := range a.missing {
		if !isUnreachable(name, a.reports) {
			found = append(found, nodeProblem{health.NoStatus(a.fetchedAt), name})
		}
	}
	for i := range a.reports {
		r := &a.reports[i]
		for _, p := range r.Problems {
			// Omit a node's problem "link_down" if every node that it cannot reach is already
			// reported as down. That includes a node that is only opening its link to a new node.
			if p.Code != "link_down" || !isSubset(r.Unreachable, down) {
				found = append(found, nodeProblem{p, r.Node.Name})
			}
		}
	}
	found = mergeShared(found, len(a.reports))
	slices.SortFunc(found, func(a, b nodeProblem) int {
		return cmp.Or(health.Compare(a.Problem, b.Problem), a.Since.Compare(b.Since), cmp.Compare(a.node, b.node))
	})
	all := make([]Problem, len(found))
	for i, p := range found {
		all[i] = Problem{Code: p.Code, Level: p.Level, Node: p.node, Since: p.Since.UTC().Truncate(time.Second), Text: p.TextFor(cmp.Or(p.node, sharedProblemSubjects()[p.Code])), Advice: p.Do}
	}
	return all
}

// drainProblems returns a problem if every reporting node is draining or drained.
func drainProblems(reports []nodeReport) []nodeProblem {
	if len(reports) == 0 || slices.ContainsFunc(reports, func(r nodeReport) bool { return r.DrainBegan.IsZero() }) {
		return nil
	}
	last := slices.MaxFunc(reports, func(a, b nodeReport) int { return a.DrainBegan.Compare(b.DrainBegan) })
	return []nodeProblem{{health.AllDrained(last.DrainBegan), ""}}
}

// sharedProblemSubjects returns a map with an entry for each problem code that concerns a service
// shared by all nodes (Redis or the registry). If all nodes have such a problem, the entry's value
// replaces the placeholder {node} in the problem's text.
func sharedProblemSubjects() map[string]string {
	return map[string]string{
		"store_unhealthy": "any node", "registry_unreachable": "any node", "redis_evicts": "all nodes",
		"redis_shared": "the nodes inside it", "postgres_shared": "the nodes inside it",
		"store_lost_data": "all nodes", "client_share_used_up": "", "client_space_used_up": "", "redis_wastes_memory": "",
		"store_restricted": "",
	}
}

// mergeShared looks for problems with a shared service, such as Redis, that every node reports. It
// replaces the nodes' entries for such a problem with a single entry. The argument "nodes" is the
// number of reporting nodes.
func mergeShared(all []nodeProblem, nodes int) []nodeProblem {
	for code, subject := range sharedProblemSubjects() {
		var same []nodeProblem
		for _, p := range all {
			if p.Code == code {
				same = append(same, p)
			}
		}
		// A problem whose text names no node is the same problem, however many nodes have noticed it.
		if nodes < 2 || len(same) == 0 || len(same) < nodes && subject != "" {
			continue
		}
		first := slices.MinFunc(same, func(a, b nodeProblem) int { return a.Since.Compare(b.Since) })
		all = slices.DeleteFunc(all, func(p nodeProblem) bool { return p.Code == code })
		all = append(all, nodeProblem{first.Problem, ""})
	}
	return all
}

// downNodes returns the nodes that no reporting node can reach, and since when. A node that some of
// them can still reach does not count as down.
func downNodes(reports []nodeReport) map[string]time.Time {
	down := map[string]time.Time{}
	for i := range reports {
		for name, since := range reports[i].Unreachable {
			if first, known := down[name]; !known || since.Before(first) {
				down[name] = since
			}
		}
	}
	maps.DeleteFunc(down, func(name string, _ time.Time) bool {
		return slices.ContainsFunc(reports, func(r nodeReport) bool {
			_, unreachable := r.Unreachable[name]
			return r.Node.Name == name || !unreachable
		})
	})
	return down
}

// isUnreachable reports whether at least one reporting node cannot reach the named node.
func isUnreachable(name string, reports []nodeReport) bool {
	return slices.ContainsFunc(reports, func(r nodeReport) bool {
		_, unreachable := r.Unreachable[name]
		return unreachable
	})
}

// isSubset reports whether each node name in the first map is also in the second map.
func isSubset(part, all map[string]time.Time) bool {
	for name := range part {
		if _, has := all[name]; !has {
			return false
		}
	}
	return true
}

// mergeDependencies returns one entry per dependency. A dependency counts as failing if it fails
// for any node.
func mergeDependencies(all []Dependency) []Dependency {
	all = append([]Dependency{}, all...)
	// The state "failing" sorts before "working", so CompactFunc keeps a failing entry if there is
	// one.
	slices.SortStableFunc(all, func(a, b Dependency) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.State, b.State)) })
	return slices.CompactFunc(all, func(a, b Dependency) bool { return a.Name == b.Name })
}

// maxOptional returns the greater of a and b, ignoring a nil operand. It returns nil if both are
// nil. It is used to combine latency percentiles, because the value of the slowest node is an upper
// bound for the whole cluster.
func maxOptional(a, b *float64) *float64 {
	if a == nil || b != nil && *b > *a {
		return b
	}
	return a
}
