package admin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"gopush/internal/admin/health"
)

// merge combines the reports of all nodes into the status of the cluster.
func merge(a answers) Status {
	s := Status{Time: a.when.UTC(), State: "working", Nodes: []NodeStatus{}, Missing: append([]string{}, a.missing...)}
	for i := range a.reports {
		s.Nodes = append(s.Nodes, a.reports[i].Node)
		s.Needs = append(s.Needs, a.reports[i].Needs...)
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Name, b.Name) })
	s.Needs = mergeNeeds(s.Needs)
	s.Problems = problemsOf(a)
	if slices.ContainsFunc(s.Problems, func(p Problem) bool {
		return p.Level == health.Critical && (p.Code != "down" || !haveAllKeys(a.reports))
	}) {
		s.State = "failing"
	}
	return s
}

// haveAllKeys reports whether the reporting nodes together own all keys. If so, a node that is down
// does not affect the service.
func haveAllKeys(reports []report) bool {
	sum := 0.0
	for i := range reports {
		sum += reports[i].Node.Share
	}
	return sum > 0.99 // shares are rounded
}

// located is a problem together with the affected node. An empty node means all nodes.
type located struct {
	health.Problem
	node string
}

// problemsOf returns the problems of all nodes, the most important first.
func problemsOf(a answers) []Problem {
	found, down := clockProblems(a.clocks), downNodes(a.reports)
	found = append(found, listProblems(a)...)
	for name, since := range down {
		found = append(found, located{downProblem(name, since, a.reports), name})
	}
	for _, name := range a.missing {
		if !isAbsent(name, a.reports) {
			found = append(found, located{health.Silent(a.when), name})
		}
	}
	for i := range a.reports {
		r := &a.reports[i]
		for _, p := range r.Problems {
			// Omit link_down if all missing links lead to nodes that are reported as down.
			if p.Code != "link_down" || !within(r.Absent, down) {
				found = append(found, located{p, r.Node.Name})
			}
		}
	}
	found = mergeShared(found, len(a.reports))
	slices.SortFunc(found, func(a, b located) int {
		return cmp.Or(health.Compare(a.Problem, b.Problem), a.Since.Compare(b.Since), cmp.Compare(a.node, b.node))
	})
	all := make([]Problem, len(found))
	for i, p := range found {
		all[i] = Problem{Code: p.Code, Level: p.Level, Node: p.node, Since: p.Since.UTC().Truncate(time.Second), Text: p.For(cmp.Or(p.node, sharedBy()[p.Code])), Do: p.Do}
	}
	return all
}

// sharedBy returns the codes of the problems with shared services, Redis and the registry. Each
// code maps to the words that replace the node name in its text if all nodes have the problem.
func sharedBy() map[string]string {
	return map[string]string{"store_unhealthy": "any node", "registry_unreachable": "any node", "redis_evicts": "all nodes", "redis_shared": "all nodes"}
}

// mergeShared combines a problem with a shared service into one entry if all nodes report it.
func mergeShared(all []located, nodes int) []located {
	for code := range sharedBy() {
		var same []located
		for _, p := range all {
			if p.Code == code {
				same = append(same, p)
			}
		}
		if nodes < 2 || len(same) < nodes {
			continue
		}
		first := slices.MinFunc(same, func(a, b located) int { return a.Since.Compare(b.Since) })
		all = slices.DeleteFunc(all, func(p located) bool { return p.Code == code })
		all = append(all, located{first.Problem, ""})
	}
	return all
}

// downNodes returns the nodes that no reporting node can reach, and since when. If some nodes can
// reach a node, only a link is down.
func downNodes(reports []report) map[string]time.Time {
	down := map[string]time.Time{}
	for i := range reports {
		for name, since := range reports[i].Absent {
			if first, known := down[name]; !known || since.Before(first) {
				down[name] = since
			}
		}
	}
	maps.DeleteFunc(down, func(name string, _ time.Time) bool {
		return slices.ContainsFunc(reports, func(r report) bool {
			_, misses := r.Absent[name]
			return r.Node.Name == name || !misses
		})
	})
	return down
}

// isAbsent reports whether at least one reporting node cannot reach the named node.
func isAbsent(name string, reports []report) bool {
	return slices.ContainsFunc(reports, func(r report) bool {
		_, misses := r.Absent[name]
		return misses
	})
}

// within reports whether part is not empty and all its names are in all.
func within(part, all map[string]time.Time) bool {
	for name := range part {
		if _, has := all[name]; !has {
			return false
		}
	}
	return len(part) > 0
}

// mergeNeeds returns one entry per dependency. A dependency counts as failing if it fails for any
// node.
func mergeNeeds(all []Need) []Need {
	all = append([]Need{}, all...)
	// "failing" sorts before "working"
	slices.SortStableFunc(all, func(a, b Need) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.State, b.State)) })
	return slices.CompactFunc(all, func(a, b Need) bool { return a.Name == b.Name })
}

// slower returns the greater of a and b, or nil if both are nil. The latency of the slowest node is
// an upper bound for all nodes.
func slower(a, b *float64) *float64 {
	if a == nil || b != nil && *b > *a {
		return b
	}
	return a
}
