package proof

import (
	"strings"
	"testing"
)

func TestStreamMustBeWholeInTheStoreAndAtItsReaders(t *testing.T) {
	t.Parallel()
	// Each letter is a chunk, and a period is the end of the stream. The appends are "ab", "c" and
	// "d". The last two were in progress at the same time.
	read := func(text string) *streamReader {
		chunks, ended := strings.CutSuffix(text, ".")
		return &streamReader{chunks: strings.Split(chunks, ""), ended: ended}
	}
	for _, test := range []struct {
		stored, received string
		want             Violation
	}{
		{"abcd.", "abcd.", ""},
		{"abdc.", "abdc.", ""},
		{"abcd", "abcd", NotClosed},
		{"abd.", "abd.", Lost},
		{"abccd.", "abccd.", Duplicated},
		{"cabd.", "cabd.", Reordered},
		{"acbd.", "acbd.", Corrupted},
		{"abcdx.", "abcdx.", Corrupted},
		{"abcd.", "abdc.", UnreportedGap},
		{"abcd.", "abccd.", Duplicated},
		{"abcd.", "abc.", Lost},
		{"abcd.", "abcd", NotReceiving},
	} {
		s := &streamLog{final: read(test.stored), readers: []*streamReader{read(test.received)}}
		s.appends[0] = []*streamAppend{
			{chunks: []string{"a", "b"}, startedAt: 1, ackedAt: 2, acked: true},
			{chunks: []string{"c"}, startedAt: 3, ackedAt: 6, acked: true},
		}
		s.appends[1] = []*streamAppend{{chunks: []string{"d"}, startedAt: 4, ackedAt: 5, acked: true}}
		report := newReport()
		checkStream(s, &Topology{}, report)
		var got Violation
		for _, f := range report.Findings {
			got += f.Violation
		}
		if got != test.want {
			t.Errorf("with %q stored and %q received, the checker found %q, want %q", test.stored, test.received, got, test.want)
		}
	}
}

func TestReaderMustLearnThatAStreamHasLostData(t *testing.T) {
	t.Parallel()
	// The appends are "a", "b", "u" and "c", of which "u" has an unknown outcome. A period is the
	// normal end, and an exclamation mark the reason "abandoned".
	for _, test := range []struct {
		received   string
		isRestored bool
		want       Violation
	}{
		{"abc.", false, ""},
		{"abuc.", true, ""},
		{"a!", true, ""},
		{"a!", false, FalseGap},
		{"ac.", true, UnreportedGap},
		{"ac!", true, UnreportedGap},
		{"ab.", true, UnreportedGap},
		{"abbc.", true, Duplicated},
		{"abcx.", true, Corrupted},
		{"ab", true, NotReceiving},
	} {
		chunks := strings.TrimRight(test.received, ".!")
		r := &streamReader{chunks: strings.Split(chunks, ""), ended: chunks != test.received, stoppedAt: 3}
		if strings.HasSuffix(test.received, "!") {
			r.closedReason = "abandoned"
		}
		s, ledger, report := &streamLog{readers: []*streamReader{r}}, &Ledger{}, newReport()
		for _, chunk := range []string{"a", "b", "u", "c"} {
			s.appends[0] = append(s.appends[0], &streamAppend{chunks: []string{chunk}, acked: chunk != "u"})
		}
		if test.isRestored {
			ledger.faults = []faultRecord{{kind: restoreName, from: 1, to: 2}}
		}
		checkStreamWithLosses(s, ledger, report)
		var got Violation
		for _, f := range report.Findings {
			got += f.Violation
		}
		if got != test.want {
			t.Errorf("for %+v, the checker found %q", test, got)
		}
	}
}
