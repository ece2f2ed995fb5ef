package testkit

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// PusherFolder holds the scenarios for Pusher's JavaScript libraries, relative to a package of
// tests.
const PusherFolder = "../clients/pusher/"

// PusherScenarios returns the names of the scenarios in which no node fails.
func PusherScenarios() []string {
	return []string{"channels", "cache", "presence", "counts", "users", "echo", "resume"}
}

// PusherBackend is the application's backend for these scenarios, a process of Node.js.
type PusherBackend struct {
	URL    string
	output *bufio.Scanner
}

// StartPusherBackend starts backend.js, which ends with the test.
func StartPusherBackend(t *testing.T) *PusherBackend {
	t.Helper()
	testenv.File(t, "pusher-js, laravel-echo and pusher", PusherFolder+"node_modules")
	cmd := exec.Command(testenv.Program(t, "node"), PusherFolder+"backend.js")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		_ = cmd.Wait() // The scenarios have reported any failure.
	})
	output := bufio.NewScanner(stdout)
	if !output.Scan() {
		t.Fatal("backend.js has not printed its URL")
	}
	return &PusherBackend{output.Text(), output}
}

// Flags returns the flags that give a node the apps of the scenarios.
func (b *PusherBackend) Flags() []string {
	const apps = `[{"id":"1","key":"key-1","secret":"the secret of the app 1","client_events":true,"subscription_count":true,"webhook_url":"%s/webhook"},
		{"id":"2","key":"key-2","secret":"the secret of the app 2","resume":"1h","resume_from_id":true}]`
	return []string{"--pusher", fmt.Sprintf(apps, b.URL)}
}

// Settings returns the settings of a scenario as JSON. It takes three nodes, which may be the same.
func (b *PusherBackend) Settings(nodes ...*Node) string {
	var ports []string
	for _, n := range nodes {
		_, port, _ := net.SplitHostPort(n.Public[0])
		ports = append(ports, port)
	}
	return fmt.Sprintf(`{"backend":%q,"ports":[%s]}`, b.URL, strings.Join(ports, ","))
}

// StartCluster starts three nodes and returns the settings for them. It kills the last node when
// the scenario "crash" asks for that.
func (b *PusherBackend) StartCluster(t *testing.T, cfg ClusterConfig) (settings string) {
	t.Helper()
	cfg.Flags = append(cfg.Flags, b.Flags()...)
	cfg.HasFaults = true
	m := NewCluster(t, cfg).Members
	go func() {
		if b.output.Scan() {
			m[2].Kill()
		}
	}()
	return b.Settings(m[0].Node, m[1].Node, m[2].Node)
}
