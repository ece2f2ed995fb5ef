package test

import (
	"bufio"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
)

// centrifugeServer is a server for Centrifuge clients. It is either gopush or the reference server,
// which is built on the library that defines the protocol. The tests must pass on both.
type centrifugeServer struct {
	name string
	addr string                       // the address for clients
	push func(key, data string) error // pushes a message that is stored for an hour
}

// centrifugeServers returns the functions that start gopush and the reference server. A server with
// a secret requires a connection token, and a subscription token for keys that begin with $. With
// or without a secret, clients may publish only to keys that begin with "chat:".
func centrifugeServers() map[string]func(t *testing.T, secret string) *centrifugeServer {
	return map[string]func(t *testing.T, secret string) *centrifugeServer{"reference": startCentrifugeReference, "gopush": startCentrifugeGopush}
}

// forEachCentrifugeServer runs test on each kind of server.
func forEachCentrifugeServer(t *testing.T, secret string, test func(t *testing.T, s *centrifugeServer)) {
	t.Parallel()
	servers := centrifugeServers()
	servers["gopush-redis"] = startCentrifugeRedis
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t, secret))
		})
	}
}

// forEachCentrifugePair runs test for each kind of client on each kind of server. The clients share
// the server.
func forEachCentrifugePair(t *testing.T, secret string, test func(t *testing.T, s *centrifugeServer, kind centrifugeSDK)) {
	forEachCentrifugeServer(t, secret, func(t *testing.T, s *centrifugeServer) {
		for _, kind := range centrifugeSDKs() {
			t.Run(kind.name, func(t *testing.T) {
				t.Parallel()
				test(t, s, kind)
			})
		}
	})
}

func startCentrifugeGopush(t *testing.T, secret string) *centrifugeServer {
	t.Helper()
	return newCentrifugeServer("gopush", startNode(t, centrifugeFlags(secret)...))
}

// startCentrifugeRedis starts gopush with the Redis store, for which it reads backlogs differently.
func startCentrifugeRedis(t *testing.T, secret string) *centrifugeServer {
	t.Helper()
	return newCentrifugeServer("gopush-redis", startNodeWithRedis(t, centrifugeFlags(secret)...))
}

func centrifugeFlags(secret string) []string {
	flags := []string{"--max-stored-per-key", "100000", "--client-publish-rate", "0", "--rules", "chat:=subscribe:everybody publish:everybody"}
	if secret != "" {
		flags = append(flags, "--jwt.hmac-secret", secret)
	}
	return flags
}

func newCentrifugeServer(name string, n *node) *centrifugeServer {
	return &centrifugeServer{name, n.public[0], func(key, data string) error { return n.tryPush(key, data, "?expire=3600") }}
}

// centrifugeCommand returns a command that runs tools/centrifuge with the given arguments.
func centrifugeCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(server.CentrifugeTool(t), args...)
}

func startCentrifugeReference(t *testing.T, secret string) *centrifugeServer {
	t.Helper()
	cmd := centrifugeCommand(t, "serve", "-secret", secret)
	output := new(syncBuffer)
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
	return &centrifugeServer{"reference", addr, func(key, data string) error {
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

// pushAll pushes messages to key, one after the other.
func (s *centrifugeServer) pushAll(t *testing.T, key string, messages ...string) {
	t.Helper()
	for _, data := range messages {
		if err := s.push(key, data); err != nil {
			t.Fatal(err)
		}
	}
}
