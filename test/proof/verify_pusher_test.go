package proof

import (
	"testing"
	"time"
)

func TestOnlyPusherClientWithPathMayGetRepeats(t *testing.T) {
	t.Parallel()
	// Each digit is the delivery of that message without its ID, "o" is a new connection, and "g"
	// is a gap event.
	for _, test := range []struct {
		events                string
		withPath, withSnippet Violation
	}{
		{"o123o4", "", ""},
		{"o123o34", "", Duplicated},
		{"o1223", Duplicated, Duplicated},
		{"o12o4", UnreportedGap, UnreportedGap},
		{"o12og4", "", ""},
		{"o132", Reordered + UnreportedGap, Reordered + UnreportedGap},
	} {
		for i, want := range []Violation{test.withPath, test.withSnippet} {
			key := &keyLog{channel: "news", removesMessages: true}
			for i := range 4 {
				key.pushes = append(key.pushes, &push{number: i, id: int64(i + 1), protocol: pushProtocols()[0], stored: true, acked: true, startedAt: 11})
			}
			r := newRun(Config{Topology: &Topology{}})
			sub := r.addSubscriber(channelProtocols()[i], key)
			for j, letter := range test.events {
				e := event{kind: byte(letter), at: time.Duration(10 + j), prev: -1}
				if letter <= '9' {
					e.kind, e.number = eventMessage, letter-'1'
				}
				sub.events = append(sub.events, e)
			}
			report := newReport()
			newKeyChecker(r, report, key, nil).checkSubscriber(sub)
			var got Violation
			for _, f := range report.Findings {
				got += f.Violation
			}
			if got != want {
				t.Errorf("for %q at %v, the checker found %q, want %q", test.events, sub, got, want)
			}
		}
	}
}
