//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// releasedPackage returns the folder into which "make deps" builds the package of the latest release.
func releasedPackage(t *testing.T) string {
	t.Helper()
	table, err := os.ReadFile("../../internal/testkit/server/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	commit := regexp.MustCompile(`(?m)^[\d.]+ (\w+)`).FindSubmatch(table)[1]
	return fmt.Sprintf("../../bin/js-%s/sdk/js", commit)
}

// need returns the absolute path of a file that "make build deps" creates.
func need(t *testing.T, path string) string {
	t.Helper()
	path, _ = filepath.Abs(path)
	if _, err := os.Stat(path); err != nil {
		if mode := os.Getenv("TESTENV"); mode == "all" || mode == "release" {
			t.Fatal(err)
		}
		t.Skipf(`run "make build deps" first: %v`, err)
	}
	return path
}

func TestPagesSendWhatThePackageSends(t *testing.T) {
	for _, c := range []struct {
		name, folder, prefix string
		size                 int
	}{
		{"personal key", "../../sdk/js", "inbox:#", 30},
		{"full key", "../../sdk/js", "inbox:#", 1000},
		{"shared key", "../../sdk/js", "news:", 30},
		{"latest release", releasedPackage(t), "news:", 30},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			folder := filepath.Dir(need(t, c.folder+"/dist"))
			binary := need(t, cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush"))
			r, err := startRig(t.Context(), binary, "pebble", options{})
			if err != nil {
				t.Fatal(err)
			}
			defer r.close()
			r.prefix = "user"
			key := func(i int) string { return c.prefix + r.user(i) }
			r.fill(2, c.size, key)
			got := recordImitation(r.newPage(r.user(0), key(0)))
			want := r.output(packageCommand(t, r, folder, r.user(1), key(1)))
			if err := r.err(); err != nil {
				t.Fatal(err)
			}
			if c.name == "latest release" {
				got = strings.Replace(got, `,"gopush_receipts":true`, "", 1)
			}
			if got, want := normalize(t, got), normalize(t, want); got != want {
				t.Errorf("the imitation sends\n%s\nbut the package sends\n%s", got, want)
			}
		})
	}
}

func recordImitation(p *page) string {
	lines := make(chan string, 100)
	p.onCommand = func(command string) { lines <- "{" + command + "}\n" }
	p.open()
	for _, options := range []string{"", replacing, replacing} {
		lines <- fmt.Sprintf("{\"path\":%q,\"body\":%q}\n", pushPath, batch(message(p.key, options)))
		p.notify(options)
	}
	if p.rig.err() == nil {
		p.openBell()
		p.click()
		p.readAll()
	}
	var all strings.Builder
	for len(lines) > 0 {
		all.WriteString(<-lines)
	}
	return all.String()
}

func packageCommand(t *testing.T, r *rig, folder, user, key string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	// The Centrifuge SDK reads localStorage, about which Node.js warns.
	cmd := exec.CommandContext(ctx, "node", "--disable-warning=ExperimentalWarning", "testdata/page.mjs",
		folder, "https://"+r.cluster[0].public, r.apiKey, r.signToken(user), key, payload)
	cmd.Env = append(os.Environ(), "NODE_EXTRA_CA_CERTS="+filepath.Join(r.dir, "cert.pem"))
	return cmd
}

// normalize sorts the members of each line, and hides tokens, idempotency keys, IDs and users. The
// number and the places of automatic receipts depend on the time, so it keeps one, at the end.
func normalize(t *testing.T, lines string) string {
	t.Helper()
	varying := regexp.MustCompile(`eyJ[\w.-]+|(gopush-auto-)?[0-9a-f-]{36}|\d{13}-\d+|user\d`)
	lines = regexp.MustCompile(`"id":\d{17}`).ReplaceAllString(lines, `"id":0`)

	var all, receipt strings.Builder
	for line := range strings.Lines(varying.ReplaceAllString(lines, "…")) {
		var request any
		if err := json.Unmarshal([]byte(line), &request); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if strings.Contains(line, `"auto":true`) {
			receipt.Reset()
			json.NewEncoder(&receipt).Encode(request)
		} else {
			json.NewEncoder(&all).Encode(request)
		}
	}
	return all.String() + receipt.String()
}
