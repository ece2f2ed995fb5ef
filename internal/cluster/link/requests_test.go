package link

import "testing"

func TestFailedFrameWithoutErrorIsNoAnswer(t *testing.T) {
	t.Parallel()
	r := &pendingRequest{done: make(chan struct{})}
	d := &dialledConn{links: &Links{}, link: &Link{}, requests: map[string]*pendingRequest{"1": r}}

	if d.handleControlFrame("failed", [][]byte{[]byte("1"), []byte("no code")}) {
		t.Error("the frame counts as valid, want it to end the link")
	}
	if d.requests["1"] != r {
		t.Errorf("the request has ended with the error %v, want it to wait until the link ends", r.err)
	}
}
