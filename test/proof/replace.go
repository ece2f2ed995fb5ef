package proof

import (
	"context"
	"fmt"
	"slices"
)

// namesPerKey is the number of names under which the pushers replace the messages of a key.
const namesPerKey = 3

func sharedName(m *push) string { return fmt.Sprint("name-", m.number%namesPerKey) }

func replacingProtocol() *pushProtocol {
	return &pushProtocol{name: "HTTP v1 with replace", idempotent: true, storedOnly: true, push: func(ctx context.Context, p *pusher, n *Node, _ *keyLog, m *push) (int64, error) {
		m.name = sharedName(m)
		return p.pushV1WithQuery(ctx, n, m, "&replace="+m.name)
	}}
}

// newReplacingPushers returns pushers for half of the keys, of which some lose messages and some do
// not. The other keys keep the stricter checks.
func (r *run) newReplacingPushers() (all []*pusher) {
	const firstNumber = 1 << 20 // above the numbers of all other pushers
	keys := slices.DeleteFunc(slices.Clone(r.loadKeys()), func(k *keyLog) bool { return k.index%4 < 2 })
	for i := 0; r.cfg.Replaces && len(keys) > 0 && i < r.cfg.Load.Pushers; i++ {
		p := r.newPusher(firstNumber+i, replacingProtocol())
		p.nextKey = func() *keyLog { return randomKey(keys, p.rng) }
		all = append(all, p)
		if r.cfg.Edits {
			all = append(all, r.newEditor(2*firstNumber+i, keys))
		}
	}
	return all
}

// LossBeforeReplaced removes a message that lies directly before replaced ones, while the
// subscribers are offline. It needs version 0.5.0.
func LossBeforeReplaced() Scenario {
	return Scenario{Name: "loss before replaced messages", removesMessages: true, steps: func(s *scenarioRun) {
		s.connect()
		s.deliver()
		s.disconnect()
		s.push(1, 0)
		s.pusher.protocol = replacingProtocol()
		s.push(2*namesPerKey, 0)
		s.trim(namesPerKey)
		s.connect()
	}}
}

// findReplaced returns the IDs of the messages that a later one may have replaced. Clients may miss
// them without a notice.
func (c *keyChecker) findReplaced() map[int64]bool {
	replaced, hasLater := map[int64]bool{}, map[string]bool{}
	for _, p := range c.key.pushes {
		// Such a push may have been stored and removed without anybody seeing its ID.
		if c.key.removesMessages && !p.acked && p.unknownOutcomes > 0 {
			hasLater[p.name] = true
		}
	}
	for _, id := range slices.Backward(c.ids) {
		if n := c.observed[id].number; n >= 0 && c.key.pushes[n].name != "" {
			name := c.key.pushes[n].name
			replaced[id], hasLater[name] = hasLater[name], true
		}
	}
	return replaced
}

// findOldVersion returns a push that is stored beside an acknowledged replacement, or nil.
func (k *keyLog) findOldVersion(history []storedMessage) *push {
	older := map[string]*push{}
	for _, m := range history {
		if p := k.findPush(m.number); p != nil && p.name != "" && p.acked {
			if older[p.name] != nil {
				return older[p.name]
			}
			older[p.name] = p
		}
	}
	return nil
}

// hasOldVersions reports whether the leader has yet to remove a replaced message.
func (r *run) hasOldVersions(histories [][]storedMessage) bool {
	return slices.ContainsFunc(r.loadKeys(), func(k *keyLog) bool { return k.findOldVersion(histories[k.index]) != nil })
}
