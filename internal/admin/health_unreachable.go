package admin

import (
	"maps"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/cluster/link"
)

// unreachableRetention is how long after becoming unreachable a node is still reported as down, if
// it has also disappeared from the registry. A node that shut down cleanly is never reported as
// down, because it was still reachable when it left the registry. The retention does not apply if
// the cluster forgets dead nodes.
const unreachableRetention = time.Hour

// unreachableNodes remembers which nodes cannot be reached.
type unreachableNodes struct {
	since     map[string]time.Time // when each node became unreachable, by name
	retention time.Duration        // unreachableRetention, or 0
}

// update notes which of the links to other nodes are down.
func (a *unreachableNodes) update(now time.Time, links []*link.Link, self string) {
	for _, l := range links {
		_, known := a.since[l.Name()]
		switch {
		case l.Name() == self || l.Up():
			delete(a.since, l.Name())
		case !known && l.HasFailed():
			a.since[l.Name()] = now.UTC().Truncate(time.Second)
		}
	}
	listed := func(name string) bool {
		for _, l := range links {
			if l.Name() == name {
				return true
			}
		}
		return false
	}
	maps.DeleteFunc(a.since, func(name string, since time.Time) bool { return now.Sub(since) >= a.retention && !listed(name) })
}

func (a *unreachableNodes) snapshot() map[string]time.Time { return maps.Clone(a.since) }

// linkRefusals returns, by node name, the reasons why reachable nodes cannot form a cluster with
// this node.
func linkRefusals(links []*link.Link) map[string]string {
	all := map[string]string{}
	for _, l := range links {
		if reason, _ := l.Refused(); reason != nil && !l.Up() {
			all[l.Name()] = reason.Error()
		}
	}
	return all
}

// downProblem returns the problem for the named node, which none of the reporting nodes can reach.
func downProblem(name string, since time.Time, reports []nodeReport) health.Problem {
	problem := health.Down(since)
	if ownAllKeys(reports) {
		problem.Text = health.DownAndReplacedText
	}
	for i := range reports {
		if reason, refused := reports[i].Refused[name]; refused {
			return refusedProblem(health.Critical, since, reason)
		}
	}
	return problem
}

// refusedProblem returns the problem for a running node that cannot join the reporting nodes.
func refusedProblem(level string, since time.Time, reason string) health.Problem {
	return health.Problem{
		Code: "down", Level: level, Since: since,
		Text: "{node} runs, but cannot be in one cluster with the nodes that answer: " + reason + ".",
		Do:   "Correct the setting that differs. The nodes then connect to each other by themselves.",
	}
}

// keptOutProblems returns one warning for each node that the reporting nodes keep out of the
// cluster. It omits the nodes that they try to reach, for which there is another problem already.
func keptOutProblems(reports []nodeReport) (all []nodeProblem) {
	first := map[string]link.KeptOutNode{}
	for i := range reports {
		for name, n := range reports[i].KeptOut {
			if other, known := first[name]; !known || n.Since.Before(other.Since) {
				first[name] = n
			}
		}
	}
	for name, n := range first {
		if !isUnreachable(name, reports) {
			problem := refusedProblem(health.Warning, n.Since, n.Reason)
			problem.Text += " The node connects from " + n.Host + "."
			all = append(all, nodeProblem{problem, name})
		}
	}
	return all
}
