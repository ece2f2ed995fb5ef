package testkit

import (
	"bufio"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
)

// CentrifugeServer is a server for Centrifuge clients. It is either gopush or the reference server,
// which is built on the library that defines the protocol. The tests must pass on both.
type CentrifugeServer struct {
	Name string
	Addr string                       // the address for clients
	Push func(key, data string) error // pushes a message that is stored for an hour
}

// CentrifugeServers returns the functions that start gopush and the reference server. A server with
// a secret requires a connection token, and a subscription token for keys that begin with $. With
// or without a secret, clients may publish only to keys that begin with "chat:". Keys that begin with
// "room:" have presence, joins and leaves.
func CentrifugeServers() map[string]func(t *testing.T, secret string) *CentrifugeServer {
	return map[string]func(t *testing.T, secret string) *CentrifugeServer{"reference": startCentrifugeReference, "gopush": startCentrifugeGopush}
}

func startCentrifugeGopush(t *testing.T, secret string) *CentrifugeServer {
	t.Helper()
	rooms := `[{"prefix":"room:","subscribe":"everybody","presence":"everybody"}]`
	return NewCentrifugeServer("gopush", StartNode(t, append(CentrifugeFlags(secret), "--namespace", rooms)...))
}

// CentrifugeFlags returns the flags that make a node behave as CentrifugeServers describes, apart
// from presence.
func CentrifugeFlags(secret string) []string {
	flags := []string{"--max-stored-per-key", "100000", "--client-publish-rate", "0", "--rules", "chat:=subscribe:everybody publish:everybody"}
	if secret != "" {
		flags = append(flags, "--jwt.hmac-secret", secret)
	}
	return flags
}

// NewCentrifugeServer returns a CentrifugeServer for the running node n.
func NewCentrifugeServer(name string, n *Node) *CentrifugeServer {
	return &CentrifugeServer{name, n.Public[0], func(key, data string) error { return n.TryPush(key, data, "?expire=3600") }}
}

// centrifugeCommand returns a command that runs tools/centrifuge with the given arguments.
func centrifugeCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(server.CentrifugeTool(t), args...)
}

func startCentrifugeReference(t *testing.T, secret string) *CentrifugeServer {
	t.Helper()
	cmd := centrifugeCommand(t, "serve", "-secret", secret)
	output := new(SyncBuffer)
	cmd.Stderr = output
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	addr, ok := strings.CutPrefix(strings.TrimSpace(line), "public ")
	if !ok {
		t.Fatalf("the reference says %q and %v, want its address\n%s", line, err, output)
	}
	return &CentrifugeServer{"reference", addr, func(key, data string) error {
		resp, err := http.Post("http://"+addr+"/push/"+key+"?expire=3600", "", strings.NewReader(data))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("push %.60q to %q: %s", data, key, resp.Status)
		}
		return nil
	}}
}

// PushAll pushes messages to key, one after the other.
func (s *CentrifugeServer) PushAll(t *testing.T, key string, messages ...string) {
	t.Helper()
	for _, data := range messages {
		if err := s.Push(key, data); err != nil {
			t.Fatal(err)
		}
	}
}
