package deploy

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// page is the page of the manual whose commands the tests run.
const page = "docs/operate/containers.md"

// runDocsBlock runs a block of shell commands from the manual in dir.
func runDocsBlock(t *testing.T, dir, fence string, replace ...string) {
	t.Helper()
	cmd := exec.Command("sh", "-ec", strings.NewReplacer(replace...).Replace(testkit.DocsBlock(t, page, fence)))
	cmd.Dir = dir
	testkit.RunToEnd(t, cmd)
}

// readAPIKey returns the secret of the only API key in the file api-keys of dir.
func readAPIKey(t *testing.T, dir string) string {
	t.Helper()
	firstLine, _, _ := strings.Cut(string(readFile(t, filepath.Join(dir, "api-keys"))), "\n")
	_, secret, _ := strings.Cut(firstLine, ":")
	return secret
}

// backend calls the admin API of a cluster, as an application's backend would.
type backend struct {
	*network
	url    string // the URL of an admin listener
	secret string
}

// awaitNodes waits until the status lists exactly the given nodes, and no problem.
func (b backend) awaitNodes(nodes ...*container) {
	b.t.Helper()
	var resp testkit.Response
	if !testkit.Poll(func() bool {
		var status testkit.StatusResponse
		resp = b.do("GET", b.url+"/v1/status", b.secret, "")
		if json.Unmarshal([]byte(resp.Body), &status) != nil || len(status.Problems) > 0 || len(status.Nodes) != len(nodes) {
			return false
		}
		for _, listed := range status.Nodes {
			isListed := func(c *container) bool { return c.Name == listed.Name }
			if listed.State != "serving" || !slices.ContainsFunc(nodes, isListed) {
				return false
			}
		}
		return true
	}) {
		b.t.Fatalf("the status is %d %s, want %d serving nodes and no problem", resp.Status, resp.Body, len(nodes))
	}
}

func (b backend) push(key, payload string) {
	b.t.Helper()
	b.expect(http.StatusOK, "POST", b.url+"/v1/push/"+key, b.secret, payload)
}

// expectErasureOfInbox checks that erasing a user deletes the messages in the user's inbox.
func (b backend) expectErasureOfInbox() {
	b.t.Helper()
	b.push("inbox:%2342", "private")
	b.expect(http.StatusOK, "DELETE", b.url+"/v1/users/42", b.secret, "")
	left := b.expect(http.StatusOK, "GET", b.url+"/v1/keys/inbox:%2342/messages", b.secret, "")
	if strings.Contains(left.Body, "private") {
		b.t.Errorf("after the erasure, the user's inbox has %s", left.Body)
	}
}

// subscriber reads the messages of a key as JSON lines.
type subscriber struct {
	t     *testing.T
	lines *bufio.Scanner
}

// subscribe creates a token for key, and subscribes from the key's first message at a public
// listener. It also checks that the listener requires a token.
func (b backend) subscribe(publicURL, key string) subscriber {
	b.t.Helper()
	url := publicURL + "/v1/sub/" + key + "?after=0"
	b.expect(http.StatusForbidden, "GET", url, "", "")
	created := b.expect(http.StatusOK, "POST", b.url+"/v1/keys/"+key+"/tokens", b.secret, "")
	resp, err := b.open("GET", url, testkit.ParseJSON[struct{ Token string }](b.t, created).Token, "")
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		b.t.Fatalf("GET %s: %s", url, resp.Status)
	}
	return subscriber{b.t, bufio.NewScanner(resp.Body)}
}

// await reads messages until it has seen each of the payloads, in order.
func (s subscriber) await(payloads ...string) {
	s.t.Helper()
	for _, payload := range payloads {
		for found := false; !found; found = strings.Contains(s.lines.Text(), payload) {
			if !s.lines.Scan() {
				s.t.Fatalf("the subscriber did not get %s: %v", payload, s.lines.Err())
			}
		}
	}
}
