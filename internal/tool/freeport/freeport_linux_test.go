package freeport_test

import (
	"net"
	"os/exec"
	"sync"
	"testing"

	"gopush/internal/tool/freeport"
)

func TestReservedAddressIsFreeWhileProcessesStart(t *testing.T) {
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

	for range 5 * manyPorts {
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
