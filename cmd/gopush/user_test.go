package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestUserStatus(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"online":true`:                "online",
		`"last_seen_error":"no store"`: "offline; when the user was last seen is unknown: no store",
		`"erasure_pending":true`:       "offline, and has not been seen recently; the user's erasure is pending",
	} {
		node := cannedNode{"GET /v1/users/42": `{"user":"42",` + fields + `}`}
		node.expect(t, "user status 42", `user "42" is `+want+"\n")
	}

	const seen = `{"user":"42","last_seen":"2020-01-01T00:00:00Z"}`
	node := cannedNode{"GET /v1/users/42": seen}
	node.expect(t, "user status 42 --json", seen+"\n")
	node.expect(t, "user status 43", "error: unexpected: GET /v1/users/43")
	var out strings.Builder
	if err := node.run(t, "user status 42", &out); err != nil || !strings.Contains(out.String(), "offline, last seen ") {
		t.Errorf("status printed %q, %v; want when the user was last seen", &out, err)
	}
}

func TestUserCommandsThatReachAllNodesPrintOneLine(t *testing.T) {
	t.Parallel()
	node := cannedNode{"DELETE /v1/users/42/connections": `{"closed":1}`, "DELETE /v1/users/42": `{"closed":1}`}
	node.expect(t, "user disconnect 42", "closed 1 connection\n")
	node.expect(t, "user erase 42", `erased user "42", closed 1 connection, deleted 0 positions`+"\n")
}

func TestCommandsThatEndAccessReportAMissingNode(t *testing.T) {
	t.Parallel()
	for command, request := range map[string]string{
		"token k --revoke":   "DELETE /v1/keys/k/tokens",
		"token k --revoke t": "DELETE /v1/keys/k/tokens",
		"user disconnect 42": "DELETE /v1/users/42/connections",
		"user revoke 42":     "DELETE /v1/users/42/tokens",
		"user erase 42":      "DELETE /v1/users/42",
	} {
		for response, isReported := range map[string]bool{`{"closed":1}`: false, `{"closed":1,"missing":["old"]}`: true} {
			var out strings.Builder
			err := cannedNode{request: response}.run(t, command, &out)
			if got := fmt.Sprint(out.String(), err); strings.Contains(got, " answer") != isReported {
				t.Errorf("after %s, gopush %s printed %q; want a report of the node: %t", response, command, got, isReported)
			}
		}
	}
}

func TestEraseWarnsOnlyOfCertainlyUnknownUser(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		status, erasure string
		isUnknown       bool
	}{
		{`{}`, `{}`, true},
		{`{}`, `{"closed":1}`, false},
		{`{"online":true}`, `{}`, false},
		{`{"last_seen":"2026-01-01T00:00:00Z"}`, `{}`, false},
		{`{"last_seen_error":"no store"}`, `{}`, false},
		{`{"erasure_pending":true}`, `{}`, false},
		{`cut off`, `{}`, false},
	} {
		node := cannedNode{
			"GET /v1/users/42/keys": `{"keys":[]}`, "GET /v1/users/42/phones": `{"phones":[]}`,
			"GET /v1/users/42": tt.status, "DELETE /v1/users/42": tt.erasure,
		}
		var out strings.Builder
		if err := node.run(t, "user erase 42", &out); err != nil || strings.Contains(out.String(), "check the ID") != tt.isUnknown {
			t.Errorf("after %s and %s, erase printed %q, %v; want a warning: %v", tt.status, tt.erasure, &out, err, tt.isUnknown)
		}
	}
}

func TestExportReportsMissingData(t *testing.T) {
	t.Parallel()
	const (
		neverSeen = `{"type":"user","data":{"last_seen":null}}` + "\n"
		seen      = `{"type":"user","data":{"last_seen":"2026-01-01T00:00:00Z"}}` + "\n"
		end       = `{"type":"end","data":{}}` + "\n"
	)
	long := strings.Repeat("x", maxExportHead) + "\n"
	for export, want := range map[string]string{
		neverSeen + end:                 `gopush: warning: found no data of user "42"; check the ID` + "\n",
		seen + end:                      "",
		neverSeen + "{}\n" + long + end: "",
		seen + `{"type":"end","data":{"incomplete":true}}` + "\n": "error: the export may lack old keys, which the nodes are still entering into their index; repeat it later",
	} {
		cannedNode{"GET /v1/users/42/export": export}.expect(t, "user export 42", export+want)
	}
}

// fullDisk fails its first write, and discards the later ones.
type fullDisk struct{ hasFailed bool }

func (d *fullDisk) Write(p []byte) (int, error) {
	if d.hasFailed {
		return len(p), nil
	}
	d.hasFailed = true
	return 0, io.ErrShortWrite
}

func TestUserCommandsReportLostOutput(t *testing.T) {
	t.Parallel()
	node := cannedNode{
		"GET /v1/users/42":                `{"online":true,"connections":[{}]}`,
		"DELETE /v1/users/42":             `{"pending":true,"missing":["n2"]}`,
		"DELETE /v1/users/42/connections": `{"missing":["n2"]}`,
		"POST /v1/users/42/phones/test":   `{"results":[{"outcome":"gone"}]}`,
	}
	for _, command := range []string{"user status 42", "user erase 42", "user disconnect 42", "phone test 42"} {
		if err := node.run(t, command, new(fullDisk)); !errors.Is(err, io.ErrShortWrite) {
			t.Errorf("gopush %s = %v, want %v", command, err, io.ErrShortWrite)
		}
	}
}
