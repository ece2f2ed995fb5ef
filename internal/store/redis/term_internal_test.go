package redis

import (
	"testing"

	"gopush/internal/store"
)

func TestTermsWithDifferentLossesDiffer(t *testing.T) {
	t.Parallel()
	for _, other := range []term{{loss: store.Loss{UpTo: 4}}, {firstEpoch: 2}} {
		if other.equals(term{}) {
			t.Errorf("%+v equals a term without a loss", other)
		}
	}
}

func TestTermKeepsTheLaterLoss(t *testing.T) {
	t.Parallel()
	earlier, later := term{loss: store.Loss{UpTo: 4}, firstEpoch: 1}, term{loss: store.Loss{UpTo: 8}, firstEpoch: 2}
	for _, got := range []term{earlier.withLaterLossOf(later), later.withLaterLossOf(earlier)} {
		if !got.equals(later) {
			t.Errorf("withLaterLossOf() = %+v, want %+v", got, later)
		}
	}
}

func TestNewPromotionMakesAServerUnknown(t *testing.T) {
	t.Parallel()
	known := serverIDs{"run/first"}
	for promotion, want := range map[string]bool{"first": true, "second": false, "": true} {
		if got := known.has(&masterState{runID: "run", promotion: promotion}); got != want {
			t.Errorf("with the promotion %q, has() = %t, want %t", promotion, got, want)
		}
	}
}
