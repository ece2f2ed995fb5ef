// Package health detects problems in the metrics of a node, and keeps a history of the node's
// activity during the last day.
//
//	metrics, read every second ─┬─> Watch ─> problems, like the alerts in packaging/alerts.yml
//	                            └─> History ─> charts
package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Problem is something that an operator should look at.
type Problem struct {
	// kind of problem, named after its Prometheus alert: disk_nearly_full for GopushDiskNearlyFull
	Code  string
	Level string    // Critical, Warning or Note
	Since time.Time // when the problem began
	Text  string    // the problem and its consequences; see TextFor
	Do    string    // advice for the operator
}

// TextFor returns Text with the placeholder {node} replaced by node. Text has a placeholder because
// several nodes may have the same problem.
func (p *Problem) TextFor(node string) string { return strings.Replace(p.Text, "{node}", node, 1) }

// Watch detects the problems of a node. It is not safe for concurrent use.
type Watch struct {
	metrics     *Metrics
	rules       []rule
	occurrences map[string]*occurrence // indexed by Problem.Code
}

// occurrence records when a condition was first and last seen.
type occurrence struct{ first, last time.Time }

// A problem that returns within recurrenceWindow counts as the same problem. For example, memory
// use near a limit may cross it repeatedly.
const recurrenceWindow = time.Minute

// NewWatch returns a Watch that detects problems in metrics.
func NewWatch(metrics *Metrics) *Watch {
	return &Watch{metrics: metrics, rules: rules(), occurrences: map[string]*occurrence{}}
}

// Check returns the current problems, the most important first. Call it about once per second.
func (w *Watch) Check(now time.Time) (all []Problem) {
	w.metrics.sample(now)
	for i := range w.rules {
		r := &w.rules[i]
		level, text := r.detect(w.metrics)
		if text == "" {
			continue
		}
		seen := w.occurrences[r.code]
		if seen == nil || now.Sub(seen.last) > recurrenceWindow {
			seen = &occurrence{first: now}
			w.occurrences[r.code] = seen
		}
		seen.last = now
		if now.Sub(seen.first) >= r.minDuration {
			all = append(all, Problem{r.code, level, seen.first, text, r.advice})
		}
	}
	return all
}

// Codes returns the codes of all problems that a node finds by itself.
func Codes() (all []string) {
	for _, r := range rules() {
		all = append(all, r.code)
	}
	return all
}

// Down returns the problem for an unreachable node. Only other nodes can detect it.
func Down(since time.Time) Problem {
	return Problem{
		"down", Critical, since, "{node} does not answer. Its clients reconnect to other nodes. Pushes to its keys fail for a few seconds, until the other nodes have taken over the keys.",
		`Start the node. If it exits again, "journalctl -u gopush" shows the reason.`,
	}
}

// DownAndReplacedText is an alternative text for the problem that the function Down returns. It is
// used once the other nodes have taken over all keys of the unreachable node.
const DownAndReplacedText = "{node} does not answer. The other nodes have taken over its keys, and its clients reconnect to them."

// AllDrained returns the problem for an installation whose nodes are all draining or drained. It
// has no Prometheus alert, because it arises only when an operator drains or stops the nodes.
func AllDrained(since time.Time) Problem {
	return Problem{
		"all_drained", Critical, since, "No node is ready for clients. Every node that responds is draining or drained.",
		"Cancel a drain, or start a node.",
	}
}

// ClockWrong returns the problem for a node whose clock differs from those of the other nodes. It
// can be detected only by comparing nodes.
func ClockWrong(since time.Time, offset time.Duration) Problem {
	return Problem{
		"clock_wrong", Warning, since,
		fmt.Sprintf("The clock of {node} is wrong by %v. Messages expire at the wrong time, and clients of a cluster can miss messages.", offset.Round(100*time.Millisecond)),
		"Start a time service such as chrony.",
	}
}

// RiskySetting returns the problem for a setting that admits more clients than the operator may
// expect, or that admits no clients at all. There is no Prometheus alert for this problem, because
// it arises only when an operator configures the node.
func RiskySetting(since time.Time, setting, risk, advice string) Problem {
	return Problem{"risky_setting", Warning, since, fmt.Sprintf("Check the setting %s of {node}: %s.", setting, risk), advice}
}

// RestartNeeded returns the problem for changed settings that a reload could not apply.
func RestartNeeded(since time.Time, settings []string, restrictsAccess bool) Problem {
	level, text := Note, "{node} needs a restart to apply these changed settings: "+strings.Join(settings, ", ")+"."
	if restrictsAccess {
		level = Warning
		text += " Until then, it allows access that the new configuration denies."
	}
	return Problem{"restart_needed", level, since, text, "Restart the node."}
}

// ProxyHeadersDiffer returns the problem for clients whose address the proxies leave ambiguous. Any
// visitor may be able to cause it, so it is only a note unless a limit can turn such clients away.
func ProxyHeadersDiffer(since time.Time, limitsAddresses bool) Problem {
	level := Note
	if limitsAddresses {
		level = Warning
	}
	return Problem{
		"proxy_headers_differ", level, since,
		"{node} gets requests whose headers X-Forwarded-For and Forwarded do not name the same client. All these clients share the limits of one address.",
		"Make the proxy remove the header that it does not write, and list every proxy in trusted_proxies.",
	}
}

// RedisWastesMemory returns the problem for a Redis on which the node cannot keep short mailboxes
// small. There is no Prometheus alert for this problem, because it arises only when an operator
// configures Redis.
func RedisWastesMemory(since time.Time) Problem {
	return Problem{
		"redis_wastes_memory", Note, since, "Redis may reserve 4 kB for each key, because it does not allow gopush the command COPY.",
		"Add +copy to the Redis user, or set stream-node-max-bytes to 512 in Redis. Either applies to new keys at once. This note remains until the nodes restart. If Redis refuses CONFIG GET, the nodes cannot see the setting, so ignore this note once you have set it.",
	}
}

// StoreRestricted returns the problem that is reported when the database's hosting provider weakens
// a guarantee. It has no Prometheus alert, because it arises only when an operator chooses the
// provider.
func StoreRestricted(since time.Time, text, advice string) Problem {
	return Problem{"store_restricted", Note, since, text, advice}
}

// StoreDamaged returns the problem for a damaged file of the embedded store. The argument command
// is the command line that repairs the store.
func StoreDamaged(since time.Time, file, command string) Problem {
	return Problem{
		"store_damaged", Critical, since, "{node} cannot read some of its data, because the file " + file + " is damaged. Pushes may fail later.",
		"Check the disk. Then stop the node, and restore a backup, or keep the remaining data with: " + command,
	}
}

// NoStatus returns the problem for a node that is connected but does not report its status.
func NoStatus(since time.Time) Problem {
	return Problem{
		"down", Note, since, "{node} is connected, but does not report its status.",
		"Check the node's log and its load, because it may just have crashed or be too busy.",
	}
}

// Compare returns a negative number if a is more important than b.
func Compare(a, b Problem) int {
	// The order of the codes is their order of importance. "down" comes second, after
	// "store_unhealthy", because a failed store is worse: no message can be stored at all.
	levels, codes := []string{Critical, Warning, Note}, append(slices.Insert(Codes(), 1, "down", "all_drained", "store_damaged"), "clock_wrong", "restart_needed", "risky_setting", "proxy_headers_differ", "store_restricted", "redis_wastes_memory")
	return cmp.Or(
		cmp.Compare(slices.Index(levels, a.Level), slices.Index(levels, b.Level)),
		cmp.Compare(slices.Index(codes, a.Code), slices.Index(codes, b.Code)),
	)
}
