package proof

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Violation is a kind of violation of the guarantees.
type Violation string

// All violations.
const (
	// an acknowledged stored message is missing in the store or at a subscriber
	Lost       Violation = "lost"
	Duplicated Violation = "duplicated" // a message was delivered twice or stored twice
	// message IDs did not increase, or a later push overtook an earlier one
	Reordered     Violation = "reordered"
	UnreportedGap Violation = "unreported gap" // a subscriber missed messages without a gap notice
	// a subscriber got a gap notice although there was no gap
	FalseGap Violation = "false gap"
	// a payload, key or ID of the previous stored message (prev) is incorrect
	Corrupted Violation = "corrupted"
	// a consumer group delivered an acknowledged message again
	Redelivered  Violation = "redelivered"
	Refused      Violation = "refused"       // a valid push or client was refused
	NotReceiving Violation = "not receiving" // a connected subscriber does not receive new messages
	// a subscriber still lacks an acknowledged message long after all faults were healed
	Late Violation = "late"
	// no event names a user who has not acknowledged a message with wake_after
	LostWakeUp Violation = "lost wake-up"
	// an event names a user who has acknowledged the message before its deadline
	FalseWakeUp Violation = "false wake-up"
	// a user received a message that was pushed after the user's access had ended
	LateDelivery Violation = "delivery without access"
	// an event names a user for a message that was pushed after the user's access had ended
	LateWakeUp Violation = "wake-up without access"
	// the same for a Web Push notification
	LateWebPush Violation = "Web Push without access"
	// the same for a notification on a phone
	LatePhone Violation = "phone notification without access"
	// a running node neither sends acknowledged messages to a client nor disconnects the client
	Withheld Violation = "withheld"
	// a request to a stream got another final answer than the protocol prescribes
	WrongAnswer Violation = "wrong answer"
	NotClosed   Violation = "not closed" // a stream could not be closed, or its end cannot be read
	// keys changed their owners more often than one fault can justify
	Unstable Violation = "unstable owners"
	// Vanished means that an unacknowledged message was read from the store and later disappeared,
	// or that a client saw the effect of an unacknowledged removal, which was later undone.
	// Topology.VanishReason allows this.
	Vanished Violation = "vanished"
)

// Finding is one violation with its details, such as the key, message ID, subscriber and
// connection.
type Finding struct {
	Violation Violation `json:"breach"`
	Text      string    `json:"text"`
}

// Report is the result of a run. It can be written as JSON, and a Summary combines several reports.
type Report struct {
	Seed     uint64  `json:"seed"`
	Topology string  `json:"topology"`
	Seconds  float64 `json:"seconds"` // duration of the load and the faults

	Faults       map[string]int `json:"faults"`       // injections, by kind of fault
	Pushes       map[string]int `json:"pushes"`       // distinct payloads, by push protocol
	Attempts     map[string]int `json:"attempts"`     // attempts including retries, by push protocol
	Acknowledged map[string]int `json:"acknowledged"` // acknowledged pushes, by push protocol
	// Refused counts the pushes that a node refused at least once, by push protocol. A push that
	// could not reach a node does not count.
	Refused map[string]int `json:"refused,omitempty"`
	// the same pushes, by the kinds of faults that were active during the refused attempt
	RefusedDuring map[string]int `json:"refused_during,omitempty"`
	// the same pushes, by the node's answer
	refusedWith map[string]int
	// pushes with an attempt whose outcome is unknown, by push protocol
	Unknown map[string]int `json:"unknown,omitempty"`
	// SharedRequests counts the requests in which the Go SDK sent several concurrent pushes, and
	// to which a node responded with their results.
	SharedRequests int `json:"shared_requests,omitempty"`
	// the most changes of one node's ring during one fault, by kind of fault
	RingChanges map[string]int `json:"ring_changes,omitempty"`
	// subscribed connections, by subscriber protocol
	Connections map[string]int `json:"connections"`
	Deliveries  map[string]int `json:"deliveries"` // received messages, by subscriber protocol
	GapNotices  map[string]int `json:"gaps_told"`  // gap notices, by subscriber protocol
	Stored      int            `json:"stored"`     // messages in the store at the end
	Checks      map[string]int `json:"checks"`     // number of comparisons, by kind

	Endings map[string]int `json:"endings,omitempty"` // users whose access has ended, by Ending
	// those of the users for whom the backend began during a fault, by kind of fault
	EndedDuring map[string]int `json:"ended_during,omitempty"`

	Violations  map[Violation]int `json:"breaches"` // all violations, by kind
	Allowed     map[Violation]int `json:"excused"`  // violations that the topology allows, by kind
	Findings    []Finding         `json:"findings"` // details of the first violations of each kind
	AllFindings []Finding         `json:"-"`        // also those that Findings leaves out
}

// maxFindings is the number of violations of each kind that are reported in detail.
const maxFindings = 20

// addFinding adds a finding.
func (r *Report) addFinding(f Finding) {
	r.AllFindings = append(r.AllFindings, f)
	r.Violations[f.Violation]++
	if r.Violations[f.Violation] <= maxFindings {
		r.Findings = append(r.Findings, f)
	}
}

// HasViolations reports whether a guarantee was violated.
func (r *Report) HasViolations() bool { return len(r.Violations) > 0 }

func newReport() *Report {
	return &Report{
		Faults: map[string]int{}, Pushes: map[string]int{}, Attempts: map[string]int{}, Acknowledged: map[string]int{},
		Connections: map[string]int{}, Deliveries: map[string]int{}, GapNotices: map[string]int{}, Checks: map[string]int{},
		Refused: map[string]int{}, RefusedDuring: map[string]int{}, refusedWith: map[string]int{}, Unknown: map[string]int{},
		RingChanges: map[string]int{}, Endings: map[string]int{}, EndedDuring: map[string]int{},
		Violations: map[Violation]int{}, Allowed: map[Violation]int{},
	}
}

// String formats the report as human-readable text.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, seed %d: %.0f s of load\n", r.Topology, r.Seed, r.Seconds)
	line := func(what string, counts map[string]int) {
		fmt.Fprintf(&b, "  %-13s %7d ", what, total(counts))
		for _, name := range slices.Sorted(maps.Keys(counts)) {
			fmt.Fprintf(&b, " %s %d,", name, counts[name])
		}
		b.WriteString("\n")
	}
	line("faults", r.Faults)
	line("pushes", r.Pushes)
	line("attempts", r.Attempts)
	line("acknowledged", r.Acknowledged)
	line("refused", r.Refused)
	line("  during", r.RefusedDuring)
	line("  with", r.refusedWith)
	line("unknown", r.Unknown)
	fmt.Fprintf(&b, "  %-13s %7d  requests of the Go SDK\n", "shared", r.SharedRequests)
	if len(r.RingChanges) > 0 {
		line("ring changes", r.RingChanges)
	}
	line("connections", r.Connections)
	line("deliveries", r.Deliveries)
	line("gap notices", r.GapNotices)
	fmt.Fprintf(&b, "  %-13s %7d\n", "stored", r.Stored)
	if len(r.Endings) > 0 {
		line("endings", r.Endings)
		line("ended during", r.EndedDuring)
	}
	line("compared", r.Checks)
	for _, violation := range slices.Sorted(maps.Keys(r.Allowed)) {
		fmt.Fprintf(&b, "  allowed: %s %d times\n", violation, r.Allowed[violation])
	}
	for _, violation := range slices.Sorted(maps.Keys(r.Violations)) {
		fmt.Fprintf(&b, "  VIOLATED: %s %d times\n", violation, r.Violations[violation])
	}
	for _, f := range r.Findings {
		fmt.Fprintf(&b, "  %s: %s\n", f.Violation, f.Text)
	}
	return b.String()
}

func total(counts map[string]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}
