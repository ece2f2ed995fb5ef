package proof

import (
	"testing"
	"time"
)

func TestNoticeCoversOnlyEarlierPushes(t *testing.T) {
	t.Parallel()
	// The messages have the IDs 1 to 4. The push of each begins at ID × 10.
	message := func(mid int64, at time.Duration) event {
		return event{what: got, mid: mid, number: int32(mid - 1), prev: -1, at: at}
	}
	subscribe := func(at time.Duration) event { return event{what: opened, at: at} }
	notice := func(at time.Duration) event { return event{what: gap, at: at} }
	state := func(mid int64, at time.Duration) event { return event{what: loaded, mid: mid, at: at} }
	for _, test := range []struct {
		name   string
		events []event
		want   Breach // It is empty if the events are correct.
	}{
		{"all messages", []event{subscribe(5), message(1, 50), message(2, 51), message(3, 52)}, ""},
		{"pushed before the subscription", []event{subscribe(25), message(3, 50)}, ""},
		{"pushed between two connections", []event{subscribe(5), subscribe(25), message(3, 50)}, SilentGap},
		{"no notice", []event{subscribe(5), message(1, 50), message(3, 51)}, SilentGap},
		{"notice in time", []event{subscribe(5), message(1, 15), notice(35), message(4, 50)}, ""},
		{"pushed after the notice", []event{subscribe(5), message(1, 15), notice(25), message(4, 50)}, SilentGap},
		{"notice after a later message", []event{subscribe(5), message(1, 15), message(3, 35), notice(50)}, SilentGap},
		{"included in the state", []event{state(2, 35), subscribe(36), message(3, 50)}, ""},
		{"newer than the state", []event{state(1, 15), subscribe(36), message(3, 50)}, SilentGap},
		{"older than the state", []event{state(3, 35), subscribe(36), message(2, 50)}, Disordered},
		{"repeated after a reconnect", []event{subscribe(5), message(1, 15), subscribe(16), message(1, 17)}, Doubled},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			key := &keyLog{fleeting: true}
			for i := range 4 {
				begun := time.Duration(i+1) * 10
				key.pushes = append(key.pushes, &push{
					number: i, mid: int64(i + 1), way: ways()[0], stored: true, expire: 60, acked: true, begun: begun, done: begun + 1,
				})
			}
			r := newRun(Config{Topology: &Topology{}})
			d := r.addDevice(&dialect{noticesOnly: true}, key)
			d.events = test.events
			report := newReport()
			newCheck(r, report, key, nil).device(d)
			var got Breach
			for _, f := range report.Findings {
				got += f.Breach
			}
			if got != test.want {
				t.Errorf("the checker found %q, want %q: %v", got, test.want, report.Findings)
			}
		})
	}
}
