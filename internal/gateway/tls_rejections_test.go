package gateway

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyPrevailingRejectionsAreReported(t *testing.T) {
	t.Parallel()
	alert := errors.New("remote error: tls: bad certificate")
	for name, tt := range map[string]struct {
		err         error
		pause       time.Duration
		addresses   int
		successes   int64 // for each failure
		note, alarm bool
	}{
		"a fleet":                  {alert, time.Second, 20, 0, true, true},
		"a fleet that hangs up":    {io.EOF, time.Second, 20, 0, true, true},
		"one eager scanner":        {io.EOF, time.Second, 1, 0, true, false},
		"scanners for old TLS":     {errors.New("unsupported versions"), time.Second, 20, 0, false, false},
		"scanners on a quiet node": {alert, 10 * time.Second, 20, 0, false, false},
		"scanners on a busy node":  {alert, time.Second, 20, 2, false, false},
	} {
		for _, isRepaired := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				g := newGateway(Config{Log: slog.New(slog.DiscardHandler)})
				expect := func(note, alarm bool) {
					t.Helper()
					hasNote, hasAlarm := g.CheckRejectedHandshakes() != nil, g.CheckRejectingAddresses() != nil
					if hasNote != note || hasAlarm != alarm {
						t.Errorf("%s: the note and the alarm are %t and %t, want %t and %t", name, hasNote, hasAlarm, note, alarm)
					}
				}

				g.Stats.Handshakes.Add(1000)
				for i := range 125 {
					time.Sleep(tt.pause)
					g.Stats.Handshakes.Add(tt.successes)
					g.reportFailedHandshake(fmt.Sprintf("192.0.2.%d:1", i%tt.addresses), tt.err)
				}
				expect(tt.note, tt.alarm)

				if isRepaired {
					g.Stats.Handshakes.Add(60)
				} else {
					time.Sleep(3 * rejectionInterval)
				}
				expect(false, false)
			})
		}
	}
}
