package gateway

import (
	"testing"
	"unsafe"
)

// The test checks this package's part of the 271 bytes that the package comment promises for an
// idle connection. Package channel checks the rest.
func TestConnStructSize(t *testing.T) {
	if got := unsafe.Sizeof(conn{}); got > 104 {
		t.Errorf("a connection takes %d bytes, want at most 104", got)
	}
	if got := unsafe.Sizeof(subscriberSet{}); got > 32 {
		t.Errorf("a subscriber set takes %d bytes, want at most 32", got)
	}
}
