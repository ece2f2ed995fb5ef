package centrifuge

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCommandsAreForwardedOnlyToAnotherNode(t *testing.T) {
	t.Parallel()
	for node, want := range map[string]string{"other": "other: {}\n", "own": "", "": ""} {
		var got string
		p := New(Config{Node: "own", Forward: func(_ context.Context, node string, _, commands []byte) (bool, error) {
			got += node + ": " + string(commands)
			return true, nil
		}})
		err := p.deliverCommands(t.Context(), nil, &emulation{Node: node, Data: "{}", format: lineJSON}, []byte("not local"))
		if got != want || (err == nil) != (want != "") {
			t.Errorf("for the node %q, %q is forwarded with the error %v, want %q", node, got, err, want)
		}
	}
}

func TestSingleNodeHasNoSessionOfAnotherNode(t *testing.T) {
	t.Parallel()
	e := &emulation{Node: "other", Data: "{}", format: lineJSON}
	if err := New(Config{Node: "own"}).deliverCommands(t.Context(), nil, e, []byte("not local")); !errors.Is(err, errSession) {
		t.Errorf("got %v, want %v", err, errSession)
	}
}

func TestCommandsOverHTTPEndWithOneNewline(t *testing.T) {
	t.Parallel()
	for _, commands := range []string{"{}", "{}\n"} {
		if got := lineJSON.terminate([]byte(commands)); string(got) != "{}\n" {
			t.Errorf("terminate(%q) = %q, want one newline", commands, got)
		}
	}
}

func TestMalformedEmulationIsRefused(t *testing.T) {
	t.Parallel()
	for _, body := range []string{`{"node":"n","data":"{}"}`, `{"session":"s","node":7,"data":"{}"}`} {
		r := httptest.NewRequest("POST", "/emulation", strings.NewReader(body))
		if _, err := readEmulation(r, 100); !errors.Is(err, errEmulation) {
			t.Errorf("%s gives %v, want %v", body, err, errEmulation)
		}
	}
}
