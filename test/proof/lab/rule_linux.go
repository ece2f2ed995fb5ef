package lab

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"
)

// Rule describes what happens to the packets from one host to another. If only From and To
// are set, the rule has no effect.
type Rule struct {
	From, To *Host
	Drop     float64       // fraction of packets dropped at random; 1 drops all
	Delay    time.Duration // delay of the packets, which keep their order
	// ResetPort is a TCP port of the host To. Packets to that port are answered with a reset, as if
	// the process that listens there had ended.
	ResetPort int
	// Reject answers the TCP packets to all ports with an error, as some firewalls do.
	Reject Rejection
}

// A Rejection is the answer to a rejected packet, in the syntax of nftables.
type Rejection string

// With both answers, new connections are refused. Only a reset also ends open connections.
const (
	WithReset Rejection = "tcp reset"
	WithICMP  Rejection = "icmp type port-unreachable"
)

func (r *Rule) String() string {
	var effects []string
	switch {
	case r.Drop >= 1:
		effects = append(effects, "cut")
	case r.Drop > 0:
		effects = append(effects, fmt.Sprintf("loses %.3g %%", 100*r.Drop))
	}
	if r.ResetPort > 0 {
		effects = append(effects, fmt.Sprintf("reset at port %d", r.ResetPort))
	}
	if r.Reject != "" {
		effects = append(effects, "rejected with "+string(r.Reject))
	}
	if r.Delay > 0 {
		effects = append(effects, fmt.Sprintf("delayed by %v", r.Delay))
	}
	return fmt.Sprintf("%s→%s %s", r.From.Name, r.To.Name, cmp.Or(strings.Join(effects, ", "), "unchanged"))
}

// dropRule returns the nftables rule that drops the packets, or "" if none are dropped.
func (r *Rule) dropRule() string {
	const resolution = 1 << 16
	switch {
	case r.Drop <= 0:
		return ""
	case r.Drop >= 1:
		return fmt.Sprintf("ip saddr %s counter drop\n", r.From.IP)
	}
	return fmt.Sprintf("ip saddr %s numgen random mod %d < %d counter drop\n", r.From.IP, resolution, int(math.Round(r.Drop*resolution)))
}

// resetRule returns the nftables rule that answers packets with a reset, or "" if there is none.
func (r *Rule) resetRule() string {
	if r.ResetPort == 0 {
		return ""
	}
	return fmt.Sprintf("ip saddr %s tcp dport %d reject with tcp reset\n", r.From.IP, r.ResetPort)
}

// rejectRule returns the nftables rule for r.Reject, or "". Resets pass, because they may be the
// answers of a rule for the other direction.
func (r *Rule) rejectRule() string {
	if r.Reject == "" {
		return ""
	}
	return fmt.Sprintf("ip saddr %s tcp flags & rst == 0 reject with %s\n", r.From.IP, r.Reject)
}

// totalDelay returns the total delay that rules impose on packets from one host to another.
func totalDelay(rules []*Rule, from, to *Host) (delay time.Duration) {
	for _, r := range rules {
		if r.From == from && r.To == to {
			delay += r.Delay
		}
	}
	return delay
}

// Fault is a set of rules that are active from Inject until Heal. The effects of faults on the same
// hosts add up.
type Fault struct {
	lab   *Lab
	name  string
	rules []*Rule
}

// Fault returns a fault with the given rules. The name describes the kind of fault, such as "cut"
// or "loss".
func (l *Lab) Fault(name string, rules ...*Rule) *Fault {
	return &Fault{lab: l, name: name, rules: rules}
}

// Name returns the kind of the fault and a description of its rules.
func (f *Fault) Name() string {
	descriptions := make([]string, len(f.rules))
	for i, r := range f.rules {
		descriptions[i] = r.String()
	}
	return f.name + " " + strings.Join(descriptions, "; ")
}

// Inject activates the fault's rules.
func (f *Fault) Inject(ctx context.Context) error { return f.lab.updateRules(ctx, f.rules, nil) }

// Heal removes the fault's rules.
func (f *Fault) Heal(ctx context.Context) error { return f.lab.updateRules(ctx, nil, f.rules) }

// BothWays returns rules for the packets in both directions between two groups of hosts. Each rule
// is a copy of the template, with From and To set to one pair of hosts.
func BothWays(as, bs []*Host, template Rule) (rules []*Rule) {
	for _, a := range as {
		for _, b := range bs {
			if a != b {
				rules = append(rules, template.between(a, b), template.between(b, a))
			}
		}
	}
	return rules
}

// OneWay returns rules for the packets from the first group of hosts to the second. Each rule is a
// copy of the template, with From and To set to one pair of hosts.
func OneWay(from, to []*Host, template Rule) (rules []*Rule) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				rules = append(rules, template.between(a, b))
			}
		}
	}
	return rules
}

func (r Rule) between(from, to *Host) *Rule {
	r.From, r.To = from, to
	return &r
}
