package freeport_test

import (
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"

	"gopush/internal/cli/freeport"
)

// Package os tests for pidfd support only once per process, so each round runs in a new process.
func TestReservedAddressIsFreeWhileProcessesStart(t *testing.T) {
	const inRound = "GOPUSH_TEST_FREEPORT_ROUND"
	if os.Getenv(inRound) != "" {
		listenWhileProcessesStart(t)
		return
	}

	for range 100 {
		round := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		round.Env = append(os.Environ(), inRound+"=1", "GORACE=atexit_sleep_ms=0")
		if output, err := round.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
	}
}

// listenWhileProcessesStart listens on reserved addresses while another goroutine starts processes.
func listenWhileProcessesStart(t *testing.T) {
	var starts sync.WaitGroup
	t.Cleanup(starts.Wait)
	starts.Go(func() {
		for t.Context().Err() == nil {
			if err := exec.Command("true").Run(); err != nil {
				t.Error(err)
				return
			}
		}
	})

	for range 50 {
		addrs, release, err := freeport.Reserve(1)
		if err != nil {
			t.Fatal(err)
		}
		l, err := net.Listen("tcp", addrs[0])
		release()
		if err != nil {
			t.Fatalf("a server cannot use its reserved address: %v", err)
		}
		l.Close()
	}
}
