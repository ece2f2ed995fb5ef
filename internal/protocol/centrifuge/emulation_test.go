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

func TestEmulationWithoutSessionIsMalformed(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest("POST", "/emulation", strings.NewReader(`{"node":"n","data":"{}"}`))
	if _, err := readEmulation(r, 100); !errors.Is(err, errEmulation) {
		t.Errorf("got %v, want %v", err, errEmulation)
	}
}
