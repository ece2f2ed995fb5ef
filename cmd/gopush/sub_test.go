package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/google/go-cmp/cmp"

	"gopush/client"
)

// subscribeTo runs sub against a server that answers every subscription with reply, and
// returns what it printed.
func subscribeTo(t *testing.T, sub subCmd, reply string) (out, status string, err error) {
	t.Helper()
	var stdout, stderr bytes.Buffer
	err = runSub(t, sub, reply, &kong.Kong{Stdout: &stdout, Stderr: &stderr})
	status = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(stderr.String(), "ADDR")
	return stdout.String(), status, err
}

// runSub is like subscribeTo, but writes to the streams of app.
func runSub(t *testing.T, sub subCmd, reply string, app *kong.Kong) error {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			bufio.NewReader(conn).ReadString('b') // Wait for the "b" of the sub command.
			fmt.Fprint(conn, reply)
		}
	}()
	sub.Addr, sub.After = l.Addr().String(), "0"
	return sub.Run(t.Context(), app, nil)
}

func bulk(json string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(json), json) }

func TestSubPrintsMessages(t *testing.T) {
	t.Parallel()
	reply := "+h\r\n+g 4\r\n" + bulk(`{"msg":"one","mid":4,"gid":0,"prev":0}`) + bulk(`{"msg":{"n":2},"mid":8,"gid":0,"prev":4}`) + bulk(`{"msg":3,"mid":12,"gid":0,"prev":8}`)
	out, status, err := subscribeTo(t, subCmd{Keys: []string{"k"}, Count: 2}, reply)
	if want := "one\n{\"n\":2}\n"; out != want || err != nil {
		t.Errorf("sub printed %q (%v), want %q", out, err, want)
	}
	want := "gopush: subscribed to \"k\" after 0-0\ngopush: \"k\": messages after 0-0 and before 0-4 have expired or were deleted or lost\n"
	if diff := cmp.Diff(want, status); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
}

func TestSubEndsWhenAKeyIsRefused(t *testing.T) {
	t.Parallel()
	out, _, err := subscribeTo(t, subCmd{Keys: []string{"k"}}, "-a\r\n")
	if want := `key "k": subscribe at `; out != "" || err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(err.Error(), ": token refused") || !strings.Contains(err.Error(), " token KEY") {
		t.Errorf("sub printed %q and ended with %v, want %q… token refused", out, err, want)
	}
}

func TestSubAdvisesOnTokens(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{client.ErrAnonymous: " token KEY --user USER,", client.ErrUnknownKey: " token KEY,"} {
		if err := new(subCmd).addTokenAdvice(cause); !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %q, want the advice %q", err, want)
		}
	}
}

func TestSubEndsWithoutErrorWhenInterrupted(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(cannedNode{})
	defer server.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	sub := subCmd{Keys: []string{"k"}, Addr: server.Listener.Addr().String()}
	if err := sub.Run(ctx, &kong.Kong{Stdout: io.Discard, Stderr: io.Discard}, nil); err != nil {
		t.Errorf("sub = %v, want nil", err)
	}
}

// The server is not a gopush node. A failed dial or a rejection with a retry time needs no
// diagnosis, because neither suggests a wrong path.
func TestSubProbesThePathOfItsFirstRequest(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, tt := range []struct {
		after, device string
		cause         error
		want          string
	}{
		{"0", "", io.EOF, "does not pass /sub on"},
		{"", "", io.EOF, "does not pass /1/time/get on"},
		{"0", "laptop", io.EOF, "does not pass /1/time/get on"},
		{"0", "", client.ErrLater, "<nil>"},
		{"0", "", &net.OpError{Op: "dial", Err: io.EOF}, "<nil>"},
	} {
		sub := subCmd{Addr: server.Listener.Addr().String(), After: tt.after, Device: tt.device}
		if got := fmt.Sprint(sub.diagnoseAddress(t.Context(), tt.cause, nil)); !strings.Contains(got, tt.want) {
			t.Errorf("with --after=%q, --device=%q and the error %v, the diagnosis is %s, want %s", tt.after, tt.device, tt.cause, got, tt.want)
		}
	}
}

func TestSubEndsIfTheServerIsNoNode(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	sub := subCmd{Keys: []string{"k"}, Addr: server.Listener.Addr().String(), After: "0"}
	err := sub.Run(t.Context(), &kong.Kong{Stdout: io.Discard, Stderr: io.Discard}, nil)
	if want := "does not pass /sub on"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("sub = %v, want %q", err, want)
	}
}

func TestSubFormatsMessages(t *testing.T) {
	t.Parallel()
	one, two := []string{"k"}, []string{"k", "other"}
	text := func(s string) client.Message {
		return client.Message{Key: "k", ID: "1-4", Payload: []byte(s), Text: true}
	}
	value := func(s string) client.Message { return client.Message{Key: "k", ID: "1-4", Payload: []byte(s)} }
	for name, tc := range map[string]struct {
		cmd  subCmd
		m    client.Message
		want string
	}{
		"text":                   {subCmd{Keys: one}, text("a\tb ä"), "a\tb ä"},
		"value":                  {subCmd{Keys: one}, value(`{"a":"<b>"}`), `{"a":"<b>"}`},
		"text of several lines":  {subCmd{Keys: one}, text("a\nb"), `"a\nb"`},
		"text for the terminal":  {subCmd{Keys: one}, text("\x1b[2J"), `"\x1b[2J"`},
		"bytes":                  {subCmd{Keys: one}, text("a\x96\xff"), `"a\x96\xff"`},
		"JSON of bytes":          {subCmd{Keys: one, JSON: true}, text("a\xff"), `{"id":"1-4","key":"k","payload":"a` + "\ufffd" + `","base64":"Yf8="}`},
		"several keys":           {subCmd{Keys: two}, text("a"), "k\ta"},
		"JSON of a value":        {subCmd{Keys: one, JSON: true}, value(`{"a":"<b>"}`), `{"id":"1-4","key":"k","payload":{"a":"<b>"}}`},
		"JSON of a text":         {subCmd{Keys: two, JSON: true}, text("<a>\n"), `{"id":"1-4","key":"k","payload":"<a>\n"}`},
		"JSON of a digit's text": {subCmd{Keys: one, JSON: true}, text("1"), `{"id":"1-4","key":"k","payload":"1"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := tc.cmd.formatMessage(tc.m); got != tc.want {
				t.Errorf("line = %s, want %s", got, tc.want)
			}
		})
	}
}
