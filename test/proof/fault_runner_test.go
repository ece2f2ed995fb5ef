package proof_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

var errPermanent = errors.New("the fault cannot be healed")

// permanentFault is a fault whose Heal method fails.
type permanentFault struct{}

func (permanentFault) Name() string                 { return "permanent fault" }
func (permanentFault) Inject(context.Context) error { return nil }
func (permanentFault) Heal(context.Context) error   { return errPermanent }

// The other schedule of faults would keep the run going for an hour.
func TestRunEndsWhenAFaultCannotBeHealed(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	cfg := mustStart(t, startSingleNode, binaryUnderTest(t, false))
	cfg.Duration = time.Hour
	cfg.OverlappingFaults = []proof.FaultKind{{
		Name: "permanent fault",
		New:  func(*proof.Topology, *rand.Rand) proof.Fault { return permanentFault{} },
	}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if _, err := proof.Run(ctx, cfg); !errors.Is(err, errPermanent) {
		t.Errorf("Run returned %v, want %v", err, errPermanent)
	}
	if ctx.Err() != nil {
		t.Error("the run continued until its context ended")
	}
}
