package simulation

import (
	"flag"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/cryptotest"
	"testing/synctest"

	"gopush/test/simulation/kernel"
)

// "make simulate ARGS=..." sets these flags.
var (
	seed      = flag.Uint64("seed", 1, "the seed")
	setup     = flag.String("setup", "", "store, static, deploy or local; by default, the seed chooses")
	safetyNet = flag.String("net", "", "on or off; by default, even seeds have the safety net")
	echo      = flag.Bool("trace", false, "print the history of all keys, and the logs of the nodes")
)

// TestSimulation runs one seed. It is a test only because testing/synctest requires one.
func TestSimulation(t *testing.T) {
	if !kernel.IsAvailable() {
		t.Log(`the simulation runs only with "make simulate"`)
		return
	}
	o := Options{Setup: Setup(*setup), Trace: io.Discard}
	switch *safetyNet {
	case "":
		o.HasSafetyNet = *seed%2 == 0
	case "on", "off":
		o.HasSafetyNet = *safetyNet == "on"
	default:
		t.Fatalf("-net is %q, want on or off", *safetyNet)
	}
	if *echo {
		o.Trace = os.Stdout
	}

	cryptotest.SetGlobalRandom(t, *seed)
	synctest.Test(t, func(*testing.T) {
		kernel.Start(*seed)
		summary, err := Run(o)
		fmt.Printf("seed %d: %s\n", *seed, summary)

		// The test cannot return, because the goroutines of killed processes never end.
		if err != nil {
			fmt.Printf("seed %d: %v\n", *seed, err)
			os.Exit(1)
		}
		os.Exit(0)
	})
}
