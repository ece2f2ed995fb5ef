//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"testing"
)

func TestTranscriptRefusesWrongComments(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		numbers []int
		isRight bool
	}{
		"publishers overtake each other": {[]int{1, 0, roomPublishers, 2}, true},
		"lost":                           {[]int{0, 2 * roomPublishers}, false},
		"duplicated":                     {[]int{0, 1, 1}, false},
		"reordered":                      {[]int{roomPublishers, 0}, false},
	} {
		var frame []byte
		for _, number := range tt.numbers {
			frame = fmt.Appendln(frame, newComment(number))
		}
		if err := new(transcript).add(frame, func(int) {}); (err == nil) != tt.isRight {
			t.Errorf("%s: the comments %v give the error %v", name, tt.numbers, err)
		}
	}
}

func TestRecordWithoutLastCommentFails(t *testing.T) {
	t.Parallel()
	binary := need(t, cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush"))
	r, err := startRig(t.Context(), binary, "pebble", options{inFlight: 2, rows: new(regexp.Regexp)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.close)
	s, key := r.startSubject("gopush"), livePrefix+"1"
	v, err := r.connectViewer(s, "ada", key)
	if err != nil {
		t.Fatal(err)
	}
	defer closeViewers([]*viewer{v})

	r.postAdmin("/v1/push/"+key, newComment(0))
	r.await("the comment", func() bool {
		v.socket.record()
		return len(v.socket.recorded) > 0
	})

	v.readComments(t.Context(), func(int) {})
	if err := v.check(1); err != nil {
		t.Errorf("check(1) = %v, want nil", err)
	}
	if v.check(2) == nil {
		t.Error("check(2) = nil, although the record has only one comment")
	}
}
