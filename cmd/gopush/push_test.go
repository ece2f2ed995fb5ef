package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"gopush/client"
)

// fakeNode accepts batches as POST /v1/push does. It refuses the lines "large" and "full", each
// with its own error code, and skips the following lines of the request.
type fakeNode struct {
	t        *testing.T
	calls    int
	accepted []string
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.calls++
	var body struct {
		Messages []struct{ Base64 []byte }
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		n.t.Error(err)
	}
	var results []string
	failed := false
	for _, m := range body.Messages {
		code := map[string]string{"large": "too_large", "full": "unavailable", "lost": "unknown", "skip": "skipped"}[string(m.Base64)]
		switch {
		case failed:
			code = "skipped"
		case code == "":
			n.accepted = append(n.accepted, string(m.Base64))
			results = append(results, `{"key":"k","id":"1-0","stored":true,"subscribers":1}`)
			continue
		}
		failed = true
		results = append(results, fmt.Sprintf(`{"key":"k","error":{"code":%q,"message":"why"}}`, code))
	}
	fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(results, ","))
}

// newTestLinePusher returns a linePusher for the server at url.
func newTestLinePusher(t *testing.T, url string, warnings io.Writer) *linePusher {
	t.Helper()
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: url, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	return &linePusher{cmd: &pushCmd{Key: "k"}, publisher: publisher, progress: newProgress(warnings), warnings: warnings}
}

func TestPushLines(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		in, accepted   string
		warnings, fail string
		failed, calls  int
	}{
		"all":     {in: "a\nb\n\nc\n", accepted: "a|b||c", calls: 1},
		"nothing": {},
		"a line that is too large is reported, and the others are pushed": {
			in: "a\nlarge\nb\nlarge\nlarge\nc\n", accepted: "a|b|c", calls: 4, failed: 3,
			warnings: "gopush: line 2: too_large: why\ngopush: line 4: too_large: why\ngopush: line 5: too_large: why\n",
			fail:     "3 lines refused",
		},
		"UTF-16 with a mark and CR LF, as PowerShell writes it": {in: "\xff\xfea\x00\r\x00\n\x00\x60\x4f\r\x00\n\x00", accepted: "a|你", calls: 1},
		"a JSON document of several lines": {
			in: "{\r\n  \"a\": 1\r\n}\r\n", accepted: "{|  \"a\": 1|}", calls: 1,
			warnings: "gopush: warning: each line is a message, and the first one begins a JSON document; to push it as one, make it a line: jq -c . FILE\n",
		},
		"a JSON array of several lines": {
			in: "[\n1\n]\n", accepted: "[|1|]", calls: 1,
			warnings: "gopush: warning: each line is a message, and the first one begins a JSON document; to push it as one, make it a line: jq -c . FILE\n",
		},
		"stops when the node skips the first line of a request": {
			in: "skip\na\n", calls: 1,
			fail: "line 1: not pushed: skipped: why",
		},
		"UTF-8 with a mark":       {in: "\ufeffé\r\n\r\n", accepted: "é|", calls: 1},
		"joined files with marks": {in: "\ufeff{}\r\n\ufeff[]\r\n", accepted: "{}|[]", calls: 1},
		"the end of a file in UTF-16, which has no mark": {
			in: "\x00a\x00\r\x00\n\x00", failed: 2,
			warnings: "gopush: line 1: " + errHasNUL.Error() + "\ngopush: line 2: " + errHasNUL.Error() + "\n",
			fail:     "2 lines refused",
		},
		"invalid UTF-8 is reported, and the other lines are pushed": {
			in: "a\nb\xfcro\n\xff\nb\n", accepted: "a|b", calls: 1, failed: 2,
			warnings: "gopush: line 2: " + errNotUTF8.Error() + "\ngopush: line 3: " + errNotUTF8.Error() + "\n",
			fail:     "2 lines refused",
		},
		"half a character of UTF-16": {
			in: "\xff\xfea\x00\x3d\xd8\n\x00b\x00", accepted: "b", calls: 1, failed: 1,
			warnings: "gopush: line 1: " + errNotUTF8.Error() + "\n",
			fail:     "1 line refused",
		},
		"stops when the node is unavailable": {
			in: "a\nlarge\nb\nfull\nc\n", accepted: "a|b", calls: 2, failed: 1,
			warnings: "gopush: line 2: too_large: why\n",
			fail:     "line 4: not pushed: unavailable: why; to continue later, push the output of tail -n +4",
		},
		"stops when the outcome is unknown": {
			in: "a\nlost\nb\n", accepted: "a", calls: 1,
			fail: "line 2: may or may not have been pushed: unknown: why",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := &fakeNode{t: t}
			server := httptest.NewServer(n)
			defer server.Close()
			var warnings bytes.Buffer
			lines := newTestLinePusher(t, server.URL, &warnings)
			err := lines.push(t.Context(), strings.NewReader(tc.in))
			if diff := cmp.Diff(tc.accepted, strings.Join(n.accepted, "|")); diff != "" {
				t.Errorf("the node accepted (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tc.warnings, warnings.String()); diff != "" {
				t.Errorf("warnings (-want +got):\n%s", diff)
			}
			if fmt.Sprint(err) == "<nil>" != (tc.fail == "") || !strings.Contains(fmt.Sprint(err), tc.fail) {
				t.Errorf("push = %v, want %q", err, tc.fail)
			}
			if n.calls != tc.calls || lines.failed != tc.failed || lines.progress.lines != len(n.accepted) {
				t.Errorf("%d calls, %d lines failed, %d pushed, want %d, %d and %d",
					n.calls, lines.failed, lines.progress.lines, tc.calls, tc.failed, len(n.accepted))
			}
		})
	}
}

func TestPushBytes(t *testing.T) {
	t.Parallel()
	n := &fakeNode{t: t}
	server := httptest.NewServer(n)
	defer server.Close()
	var warnings bytes.Buffer
	lines := newTestLinePusher(t, server.URL, &warnings)
	lines.cmd.Bytes = true
	const in = "\ufeffa|\xff\xfe\x00|{\"a\":"
	if err := lines.push(t.Context(), strings.NewReader(strings.ReplaceAll(in, "|", "\n"))); err != nil || strings.Join(n.accepted, "|") != in {
		t.Errorf("with --bytes the node accepted %q, %v, want %q", n.accepted, err, in)
	}
	if warnings.Len() > 0 {
		t.Errorf("with --bytes the warnings are %q, want none", &warnings)
	}
}

func TestOnlyTheFirstLineBeginsAJSONDocument(t *testing.T) {
	t.Parallel()
	var warnings bytes.Buffer
	lines := linePusher{cmd: new(pushCmd), warnings: &warnings}
	lines.warnOfInvalidJSON(lineBatch{{number: 7, text: []byte("{")}})
	if strings.Contains(warnings.String(), "the first one") {
		t.Errorf("the warning for line 7 is %q", &warnings)
	}
}

func TestManyRefusedLinesAreOnlyCounted(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(&fakeNode{t: t})
	defer server.Close()
	var warnings bytes.Buffer
	err := newTestLinePusher(t, server.URL, &warnings).push(t.Context(), strings.NewReader(strings.Repeat("large\n", 100)))
	if got := strings.Count(warnings.String(), "\n"); got != maxReportedLines || err.Error() != "100 lines refused" {
		t.Errorf("%d warnings and %v, want %d and that 100 lines were refused", got, err, maxReportedLines)
	}
}

func TestPushWithoutResponse(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	err := newTestLinePusher(t, server.URL, io.Discard).push(t.Context(), strings.NewReader("a\nb\n"))
	if want := "lines 1 to 2: may or may not have been pushed"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("push = %v, want %q", err, want)
	}
	server.Close()
	// Dialing fails in the transport, because another test may have taken the server's port by now.
	refuse := func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	}
	lines := newTestLinePusher(t, server.URL, io.Discard)
	lines.publisher, _ = client.NewPublisher(client.PublisherConfig{
		RetryFor: -1, HTTPClient: &http.Client{Transport: &http.Transport{DialContext: refuse}},
	})
	err = lines.push(t.Context(), strings.NewReader("a\n"))
	if want := "line 1: not pushed"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("push to an unreachable node = %v, want %q", err, want)
	}
}

func TestPushReportsReadErrorAfterRefusedLine(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(&fakeNode{t: t})
	defer server.Close()
	in := io.MultiReader(strings.NewReader("large\n"), iotest.ErrReader(io.ErrNoProgress))
	if err := newTestLinePusher(t, server.URL, io.Discard).push(t.Context(), in); !errors.Is(err, io.ErrNoProgress) {
		t.Errorf("push = %v, want %v", err, io.ErrNoProgress)
	}
}

func TestPushOverBrokenConnectionHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	got := describeOutcome(&net.OpError{Op: "read", Err: errors.New("connection reset by peer")})
	if want := "may or may not have been pushed"; got != want {
		t.Errorf("the outcome is %q, want %q", got, want)
	}
}

func TestPushSendsZeroTimesAndReportsDuplicate(t *testing.T) {
	t.Parallel()
	node := cannedNode{"POST /v1/push/k?expire=0&wake_after=0": `{"id":"1-0","stored":true,"duplicate":true}`}
	node.expect(t, "push k hello --expire 0 --wake-after 0", "1-0 stored before, sent to 0 subscribers\n")
}

func TestPushSaysWhetherTheMessageIsStored(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]string{"true": "stored", "false": "not stored"} {
		node := cannedNode{"POST /v1/push/k": `{"id":"1-0","stored":` + stored + `}`}
		node.expect(t, "push k hello", "1-0 "+want+", sent to 0 subscribers\n")
	}
}

// fixedResponse is an http.RoundTripper that responds to every request with the same body.
type fixedResponse string

func (a fixedResponse) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(a)))}, nil
}

func TestPushIsInterruptedWhileItWaitsForALine(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		in, typed := io.Pipe()
		defer typed.Close()
		lines := newTestLinePusher(t, "http://node", io.Discard)
		lines.publisher, _ = client.NewPublisher(client.PublisherConfig{
			HTTPClient: &http.Client{Transport: fixedResponse(`{"results":[{"key":"k","id":"1-0"}]}`)},
		})
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			io.WriteString(typed, "a\n")
			synctest.Wait()
			cancel()
		}()
		err := lines.push(ctx, in)
		if want := "interrupted after line 1"; err == nil || err.Error() != want {
			t.Errorf("push = %v, want %q", err, want)
		}
	})
}

func TestSizes(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int]string{0: "0 bytes", 1: "1 byte", 1023: "1023 bytes", 1536: "1.5 KiB", 3 << 20: "3.0 MiB", 5 << 30: "5.0 GiB"} {
		if got := formatSize(bytes); got != want {
			t.Errorf("formatSize(%d) = %q, want %q", bytes, got, want)
		}
	}
}
