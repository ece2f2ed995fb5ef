package node

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// A node refuses data that lacks a journal. After the command that it names, the node has the older
// messages, and clients of every protocol get a gap notice.
func TestRefusedDataContinuesAfterRepair(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	saved := map[string]int64{}
	for protocol := range resumeReportsGap {
		n.Push(keyFromName(protocol), "1", "")
		saved[protocol] = n.StoredMessages(keyFromName(protocol))[0].ID
	}

	// A running node may flush its journal to a table at any time. To be sure that the later
	// messages are in no table, the test repairs a copy from before them.
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	if err := errors.Join(n.Stop(), os.CopyFS(data, os.DirFS(filepath.Join(n.Dir, "data")))); err != nil {
		t.Fatal(err)
	}
	n = testkit.StartNodeIn(t, n.Dir)
	for protocol := range resumeReportsGap {
		n.Push(keyFromName(protocol), "2", "")
		n.Push("new-"+keyFromName(protocol), "2", "")
	}
	n.Kill()
	journals, _ := filepath.Glob(filepath.Join(data, "journal-*"))
	if len(journals) != 1 || os.Remove(journals[0]) != nil {
		t.Fatalf("the journals are %q, want one that can be removed", journals)
	}

	_, refusal, code := testkit.RunCommand(t, "", "serve", "--data", data, "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0")
	_, advice, _ := strings.Cut(refusal, "after running: gopush ")
	if code != 78 || !strings.Contains(refusal, filepath.Base(journals[0])+" is missing") || advice == "" {
		t.Fatalf("gopush serve ended with %d and printed %s, want 78, the missing file and a command", code, refusal)
	}
	if stdout, stderr, code := testkit.RunCommand(t, "", strings.Fields(advice)...); code != 0 {
		t.Fatalf("gopush %s ended with %d and printed %s%s", advice, code, stdout, stderr)
	}

	r := testkit.StartNodeIn(t, dir)
	for protocol, reportsGap := range resumeReportsGap {
		t.Run(protocol, func(t *testing.T) {
			r, key := r.WithT(t), keyFromName(protocol)
			if got := r.StoredMessages(key); len(got) != 1 || got[0].ID != saved[protocol] {
				t.Errorf("the repaired store has %v, want the first message", got)
			}
			for _, key := range []string{key, "new-" + key} {
				if !reportsGap(r, key, saved[protocol]) {
					t.Errorf("a client that has missed a lost message of %s gets no gap notice", key)
				}
			}
		})
	}
}

func TestStatusReportsADamagedTable(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for range 20 {
		var text strings.Builder
		for text.Len() < 4000 {
			text.WriteString(rand.Text())
		}
		n.Push("k", text.String(), "")
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	tables, _ := filepath.Glob(filepath.Join(n.Dir, "data", "*.sst"))
	for _, name := range tables {
		if contents, _ := os.ReadFile(name); len(contents) > 30_000 {
			contents[len(contents)/2] ^= 1
			testkit.WriteFile(t, name, contents)
		}
	}

	n = testkit.StartNodeIn(t, n.Dir)
	if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/messages?after=0"), ""); !strings.Contains(got.Body, "gopush repair") {
		t.Errorf("reading the damaged key gives %d %.200s, want advice to repair", got.Status, got.Body)
	}
	n.ExpectProblems("store_damaged")
	if got := n.MetricValue("gopush_store_damaged"); got != 1 {
		t.Errorf("gopush_store_damaged = %v, want 1", got)
	}
	n.ExpectDelivery("other")
}
