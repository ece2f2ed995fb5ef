package simulation

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/test/simulation/client"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/ledger"
)

const (
	// recoveryTime is how long the nodes and the clients get to recover after the last fault.
	recoveryTime = 45 * time.Second
	// repairTime is how long the safety net may take to find a message.
	repairTime = 5*time.Minute + recoveryTime
)

// expect reports the error of check, unless check succeeds within the limit.
func (w *world) expect(subject string, limit time.Duration, check func() error) {
	var err error
	await(limit, func() bool {
		err = check()
		return err == nil || w.violation != nil
	})
	w.report(subject, err)
}

func (w *world) checkReady() error {
	for _, p := range slices.Clone(w.cluster.processes) {
		a := w.backend.send(p, opsPort, request{line: "GET /readyz"})
		if !a.isOK() {
			return fmt.Errorf("not ready: %v answers %q", p, a)
		}
	}
	return nil
}

// checkWithoutPush checks that the key recovers by itself.
func (k *key) checkWithoutPush() {
	w := k.world
	w.expect(k.name, recoveryTime, k.checkSubscribed)
	w.expect(k.name, recoveryTime, k.checkSchedules)
	if w.scenario.hasSafetyNet {
		k.expectDelivery(recoveryTime, isInBacklog)
		k.expectDelivery(repairTime, anyPush)
	} else {
		k.expectDelivery(recoveryTime, isAcknowledged) // A push with an unknown outcome may wait.
		w.counts.delayed += k.countDelayed()
	}

	w.expect(k.name, recoveryTime, k.checkEvents)
	if w.scenario.setup != deploy && kernel.OneIn(8) {
		w.expect(k.name, recoveryTime, k.checkCount)
	}
}

// countDelayed returns how many deliveries wait for the next push, although their own push was
// acknowledged, because the exception for deploys allows that.
func (k *key) countDelayed() (n int) {
	for _, s := range k.subscribers {
		for _, p := range k.ledger.Pushes {
			if p.IsAcknowledged && k.world.exception.needsSafetyNet(p) && s.mustBeServed() && s.view.Awaits(p) {
				n++
			}
		}
	}
	return n
}

// checkWithPush pushes once more, which reveals skipped messages.
func (k *key) checkWithPush() {
	w := k.world
	last := k.push(maxAttempts)
	if !last.IsAcknowledged {
		w.report(k.name, errors.New("outage: pushes still fail"))
	}
	k.expectDelivery(recoveryTime, anyPush)
}

// checkHistory checks all that the key's clients have received.
func (k *key) checkHistory() {
	k.world.report(k.name, k.ledger.Check())
	k.world.counts.excused += k.ledger.CountExcused()
}

// checkUnstored checks that an unstored message reaches the subscribers, now that nothing fails.
// Call it when checkWithPush has finished for all keys. A push that reveals a gap disconnects the
// key's clients, and they are then offline for their other keys, too.
func (k *key) checkUnstored() {
	owed := slices.DeleteFunc(slices.Clone(k.subscribers), func(s *subscriber) bool {
		return !s.mustBeServed() || !s.isSubscribed || s.protocol == client.Redis
	})
	p := k.pushUnstored(nil)
	k.world.expect(k.name, recoveryTime, func() error {
		for _, s := range owed {
			if p.IsAcknowledged && !s.view.Has(p) {
				return fmt.Errorf("loss: %s did not get the unstored push %d, although nothing failed", s.name, p.Number)
			}
		}
		return nil
	})
}

// mustBeServed reports whether the subscriber is entitled to a subscription now.
func (s *subscriber) mustBeServed() bool { return s.wantsConnection && !s.mayBeBanned }

func (k *key) checkSubscribed() error {
	for _, s := range k.subscribers {
		if s.mustBeServed() && !s.isSubscribed {
			return fmt.Errorf("outage: %s cannot subscribe", s.name)
		}
	}
	return nil
}

// checkSchedules checks that the scheduled pushes have been stored.
func (k *key) checkSchedules() error {
	for _, p := range k.ledger.Pushes {
		if p.IsAcknowledged && !p.IsUnstored && len(p.StoredIDs) == 0 {
			return fmt.Errorf("loss: push %d was acknowledged, but is not stored", p.Number)
		}
	}
	return nil
}

// These functions select the stored messages that a subscriber must have got.

func anyPush(*subscriber, *ledger.Push) bool { return true }

func isAcknowledged(s *subscriber, p *ledger.Push) bool {
	return p.IsAcknowledged && !s.world.exception.needsSafetyNet(p)
}

func isInBacklog(s *subscriber, p *ledger.Push) bool { return slices.Contains(s.backlog, p) }

// expectDelivery reports a selected message that does not arrive within the limit.
func (k *key) expectDelivery(limit time.Duration, selects func(*subscriber, *ledger.Push) bool) {
	k.world.expect(k.name, limit, func() error {
		for _, s := range k.subscribers {
			for _, p := range k.ledger.Pushes {
				if s.mustBeServed() && selects(s, p) && s.view.Awaits(p) {
					return fmt.Errorf("late: %s still waits for push %d (acknowledged: %t)", s.name, p.Number, p.IsAcknowledged)
				}
			}
		}
		return nil
	})
}

// checkEvents checks that the last event of each user is true.
func (k *key) checkEvents() error {
	for _, s := range k.subscribers {
		if s.user != "" && s.isReportedOnline != s.isSubscribed {
			return fmt.Errorf("event: %s is online: %t, but the events say %t", s.name, s.isSubscribed, s.isReportedOnline)
		}
	}
	return nil
}

// checkCount compares the number of subscribers or members that a node reports with the real one.
func (k *key) checkCount() error {
	line := "GET /v1/keys/" + k.name
	if strings.HasPrefix(k.name, roomPrefix) {
		line += "/presence"
	}
	a := k.ask(request{line: line})
	var got struct {
		Subscribers int
		Members     int `json:"num_clients"`
	}
	err := json.Unmarshal(a.body, &got)

	want := 0
	for _, s := range k.subscribers {
		if s.isSubscribed && s.protocol != client.Redis {
			want++
		}
	}
	if err != nil || !a.isOK() || got.Subscribers+got.Members != want {
		return fmt.Errorf("count: the key has %d clients, but a node answers %v", want, a)
	}
	return nil
}
