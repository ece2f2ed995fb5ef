package gateway

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyPrevailingRejectionsAreReported(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		pause     time.Duration
		successes int64 // for each rejection
		want      string
	}{
		"a fleet":                  {time.Second, 0, "cause"},
		"scanners on a quiet node": {10 * time.Second, 0, ""},
		"scanners on a busy node":  {time.Second, 2, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newGateway(Config{})
			for i := range int64(100) {
				time.Sleep(tt.pause)
				g.tls.rejections.add("cause", 1000+i*tt.successes)
			}
			if _, got := g.CertificateRejection(); got != tt.want {
				t.Errorf("%s: the cause is %q, want %q", name, got, tt.want)
			}

			time.Sleep(3 * rejectionInterval)
			if _, got := g.CertificateRejection(); got != "" {
				t.Errorf("%s: the cause is still %q", name, got)
			}
		})
	}
}
