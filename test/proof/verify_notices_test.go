package proof

import (
	"testing"
	"time"
)

func TestNoticeCoversOnlyEarlierPushes(t *testing.T) {
	t.Parallel()
	// The messages have the IDs 1 to 4. The push of each begins at ID × 10.
	message := func(id int64, at time.Duration) event {
		return event{kind: eventMessage, id: id, number: int32(id - 1), prev: -1, at: at}
	}
	subscribe := func(at time.Duration) event { return event{kind: eventOpened, at: at} }
	notice := func(at time.Duration) event { return event{kind: eventGap, at: at} }
	state := func(id int64, at time.Duration) event { return event{kind: eventStateLoaded, id: id, at: at} }
	for _, test := range []struct {
		name   string
		events []event
		want   Violation // expected violation; empty if the events are correct
	}{
		{"all messages", []event{subscribe(5), message(1, 50), message(2, 51), message(3, 52)}, ""},
		{"pushed before the subscription", []event{subscribe(25), message(3, 50)}, ""},
		{"pushed between two connections", []event{subscribe(5), subscribe(25), message(3, 50)}, UnreportedGap},
		{"no notice", []event{subscribe(5), message(1, 50), message(3, 51)}, UnreportedGap},
		{"notice in time", []event{subscribe(5), message(1, 15), notice(35), message(4, 50)}, ""},
		{"pushed after the notice", []event{subscribe(5), message(1, 15), notice(25), message(4, 50)}, UnreportedGap},
		{"notice after a later message", []event{subscribe(5), message(1, 15), message(3, 35), notice(50)}, UnreportedGap},
		{"included in the state", []event{state(2, 35), subscribe(36), message(3, 50)}, ""},
		{"newer than the state", []event{state(1, 15), subscribe(36), message(3, 50)}, UnreportedGap},
		{"older than the state", []event{state(3, 35), subscribe(36), message(2, 50)}, Reordered},
		{"repeated after a reconnect", []event{subscribe(5), message(1, 15), subscribe(16), message(1, 17)}, Duplicated},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			key := &keyLog{removesMessages: true}
			for i := range 4 {
				start := time.Duration(i+1) * 10
				key.pushes = append(key.pushes, &push{
					number: i, id: int64(i + 1), protocol: pushProtocols()[0], stored: true, expire: 60, acked: true, startedAt: start, ackedAt: start + 1,
				})
			}
			r := newRun(Config{Topology: &Topology{}})
			sub := r.addSubscriber(&subscriberProtocol{noticesOnly: true}, key)
			sub.events = test.events
			report := newReport()
			newKeyChecker(r, report, key, nil).checkSubscriber(sub)
			var got Violation
			for _, f := range report.Findings {
				got += f.Violation
			}
			if got != test.want {
				t.Errorf("the checker found %q, want %q: %v", got, test.want, report.Findings)
			}
		})
	}
}
