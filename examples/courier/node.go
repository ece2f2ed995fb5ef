package main

import (
	"bufio"
	"cmp"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed gopush.toml
var nodeSettings []byte

// node runs gopush as a child process, so that the example needs only one command. A real app needs
// none of this file, because it runs gopush as a service.
type node struct {
	dir               string
	public, admin     string // the addresses for apps and for the backend
	apiKey, jwtSecret string
	pushService       string // the URL of the substitute for Expo
	cmd               *exec.Cmd
}

// startNode starts a node on free ports that keeps its files in dir.
func startNode(dir, pushService string) (*node, error) {
	if err := os.WriteFile(filepath.Join(dir, "gopush.toml"), nodeSettings, 0o600); err != nil {
		return nil, err
	}
	n := &node{
		dir: dir, public: "127.0.0.1:0", admin: "127.0.0.1:0",
		apiKey: rand.Text(), jwtSecret: rand.Text() + rand.Text(), pushService: pushService,
	}
	return n, n.start()
}

// start starts the process, and waits until it is ready. It keeps the addresses of an earlier
// start.
func (n *node) start() error {
	cmd := exec.Command(cmp.Or(os.Getenv("EXAMPLE_GOPUSH"), "bin/gopush"), "serve", "--config", filepath.Join(n.dir, "gopush.toml"))
	cmd.Env = []string{
		"GOPUSH_PUBLIC=" + n.public,
		"GOPUSH_ADMIN=" + n.admin,
		"GOPUSH_OPS=127.0.0.1:0",
		"GOPUSH_DATA=" + filepath.Join(n.dir, "data"),
		"GOPUSH_LOG_FORMAT=json",
		"GOPUSH_API_KEYS=example:" + n.apiKey,
		"GOPUSH_JWT_HMAC_SECRET=" + n.jwtSecret,
		fmt.Sprintf(`GOPUSH_PHONE_APP=[{"name":"courier","service":"expo","url":%q}]`, n.pushService),
	}
	output, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf(`%w; run "make courier" in the root of the repository`, err)
	}
	n.cmd = cmd

	var log strings.Builder
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var entry struct {
			Msg           string
			Public, Admin []string
		}
		if json.Unmarshal(lines.Bytes(), &entry) == nil && entry.Msg == "ready" {
			n.public, n.admin = entry.Public[0], entry.Admin[0]
			go io.Copy(io.Discard, output)
			return nil
		}
		fmt.Fprintln(&log, lines.Text())
	}
	return fmt.Errorf("the node has ended before it was ready: %v\n%s", cmd.Wait(), &log)
}

// kill ends the node without warning, as a crash would.
func (n *node) kill() {
	_ = n.cmd.Process.Kill() // The process may have ended already.
	_ = n.cmd.Wait()
}

// pushService returns a substitute for Expo's push service, which puts notifications on a screen.
func pushService(screen chan<- string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var notifications []struct{ Body string }
		if err := json.NewDecoder(r.Body).Decode(&notifications); err != nil || len(notifications) != 1 {
			http.Error(w, "send one notification", http.StatusBadRequest)
			return
		}
		screen <- "Notification: " + notifications[0].Body
		fmt.Fprintf(w, `{"data":[{"status":"ok","id":%q}]}`, rand.Text())
	}
}
