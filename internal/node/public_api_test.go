package node

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// backendPaths are the paths of adminRights that the public API has too.
const backendPaths = `
/api /api/{method} /v1/me /v1/push /v1/push/{key} /v1/stream/{key} /v1/why
/v1/keys/{key} /v1/keys/{key}/connections /v1/keys/{key}/inbox /v1/keys/{key}/messages /v1/keys/{key}/presence
/v1/keys/{key}/receipts /v1/keys/{key}/scheduled /v1/keys/{key}/tokens /v1/keys/{key}/webpush
/v1/users/online /v1/users/{user} /v1/users/{user}/connections /v1/users/{user}/phones
/v1/users/{user}/export /v1/users/{user}/keys
/v1/users/{user}/phones/test /v1/users/{user}/tokens /v1/users/{user}/unread /v1/phones/import
`

// sendHeaders sends a request without its body to the public listener, and returns the response.
func sendHeaders(t *testing.T, n *Node, method, path string, headers ...string) *http.Response {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addrs().Public[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "%s %s HTTP/1.1\r\n%s\r\n\r\n", method, path, strings.Join(append(headers, "Host: localhost"), "\r\n"))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	for name := range response.Header {
		if strings.HasPrefix(name, "Access-Control-") {
			t.Errorf("%s %s has the header %s", method, path, name)
		}
	}
	return response
}

func TestPublicAPIHasOnlyRoutesForBackends(t *testing.T) {
	t.Parallel()
	n := runNodeWithAPIKeys(t, "--public-api", "--admin-origins=http://localhost:3000")
	wildcard := regexp.MustCompile(`\{\w+\}`)
	for pattern, cells := range parseRights(adminRights + strings.TrimSpace(opsRights)) {
		path := "/backend" + wildcard.ReplaceAllString(pattern, "x") + "?seconds=1&key=x"
		switch pattern {
		case "/v1/stream/{key}": // Only clients read streams at a public listener.
			cells[0] = "(admin)"
		case "/v1/keys/{key}/connections": // The records of connections are for operators.
			cells[0], cells[1] = "(admin)", "(admin)"
		}
		sendHeaders(t, n, http.MethodOptions, path, "Origin: http://localhost:3000")
		for i, method := range methodColumns {
			got := sendHeaders(t, n, method, path, "X-API-Key: "+secretFor("admin"), "Origin: http://localhost:3000")
			if slices.Contains(strings.Fields(backendPaths), pattern) {
				checkRights(t, method, "http://"+n.Addrs().Public[0].String()+path, cells[i])
			} else if got.StatusCode != http.StatusNotFound {
				t.Errorf("%s %s has the status %d, want 404", method, path, got.StatusCode)
			}
		}
	}
}

func TestPublicAPINeedsLongAPIKeyInHeader(t *testing.T) {
	t.Parallel()
	long, short := strings.Repeat("l", 32), strings.Repeat("s", 31)
	flags := []string{"--store=memory", "--api-keys=long:" + long + ",short:" + short, "--trusted-networks=127.0.0.0/8"}
	n, _ := runNode(t, append(flags, "--public-api")...)
	for _, c := range []struct {
		path, header string
		want         int
	}{
		{"/v1/push/a", "Authorization: Bearer " + long, http.StatusOK},
		{"/v1/push/a", "X-API-Key: " + long, http.StatusOK},
		{"/v1/push/a", "Accept: */*", http.StatusUnauthorized},
		{"/v1/push/a", "Authorization: Bearer " + short, http.StatusUnauthorized},
		{"/v1/push/a", "X-API-Key: " + short, http.StatusUnauthorized},
		{"/v1/push/a", "X-API-Key: " + long + "x", http.StatusUnauthorized},
		{"/api/publish", "Authorization: apikey " + short, http.StatusUnauthorized},
		{"/api/publish?api_key=" + long, "Accept: */*", http.StatusUnauthorized},
		// The response arrives although the body is never sent.
		{"/v1/push/a", "Content-Length: 1000000", http.StatusUnauthorized},
	} {
		if got := sendHeaders(t, n, http.MethodPost, "/backend"+c.path, c.header).StatusCode; got != c.want {
			t.Errorf("POST %s with %q has the status %d, want %d", c.path, c.header, got, c.want)
		}
	}

	off, _ := runNode(t, flags...)
	if got := sendHeaders(t, off, http.MethodPost, "/backend/v1/push/a", "X-API-Key: "+long).StatusCode; got != http.StatusNotFound {
		t.Errorf("without public_api, a push has the status %d, want 404", got)
	}
}
