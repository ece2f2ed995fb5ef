package freeport_test

import (
	"net"
	"testing"

	"gopush/internal/cli/freeport"
)

// Among this many random ports, about 25 would be chosen twice.
const manyPorts = 1000

func TestReservedAddressIsNotReturnedAgain(t *testing.T) {
	seen := map[string]bool{}
	for range manyPorts / 2 {
		addrs, release, err := freeport.Reserve(2)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)

		for _, addr := range addrs {
			seen[addr] = true
		}
	}

	if len(seen) != manyPorts {
		t.Errorf("Reserve returned %d different addresses, want %d", len(seen), manyPorts)
	}
}

func TestAddressOfAListenerIsNotReturned(t *testing.T) {
	for range manyPorts {
		addrs, release, err := freeport.Reserve(1)
		if err != nil {
			t.Fatal(err)
		}

		l, err := net.Listen("tcp", addrs[0])
		release()
		if err != nil {
			t.Fatalf("a server cannot use its reserved address: %v", err)
		}
		t.Cleanup(func() { l.Close() })
	}
}
