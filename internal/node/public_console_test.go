package node

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// documentedConsoleRoutes returns the methods of each path that the manual lists below /console.
func documentedConsoleRoutes(t *testing.T) map[string][]string {
	t.Helper()
	manual, err := os.ReadFile("../../docs/operate/console.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "| Below `/console` | `GET` | `DELETE` | `POST` |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	routes := map[string][]string{"/": {"GET", "HEAD"}, "/console/{file}": {"GET", "HEAD"}, "/metrics": {"HEAD"}}
	for _, row := range strings.Split(table, "\n")[1:] {
		cells := strings.Split(strings.NewReplacer("`", "", ",", "").Replace(row), "|")
		for i, method := range []string{"GET", "DELETE", "POST"} {
			for name := range strings.FieldsSeq(cells[2+i]) {
				path := strings.TrimSpace(cells[1]) + name
				routes[path] = append(routes[path], method)
			}
		}
	}
	return routes
}

// The test sends every method to every route of the admin and ops listeners, with each kind of API
// key. The caller has every other privilege that the settings can give.
func TestPublicConsoleHasOnlyListedRoutes(t *testing.T) {
	t.Parallel()
	const origin = "http://localhost:3000"
	n := runNodeWithAPIKeys(t, "--public-console", "--api-keys-on-loopback=false", "--trusted-networks=127.0.0.0/8", "--admin-origins="+origin)
	off := runNodeWithAPIKeys(t, "--public-api")
	listed, wildcard := documentedConsoleRoutes(t), regexp.MustCompile(`\{\w+\}`)
	expectNotFound := func(n *Node, method, path string) {
		t.Helper()
		if got := sendHeaders(t, n, method, path, "X-API-Key: "+secretFor("admin")).StatusCode; got != http.StatusNotFound {
			t.Errorf("%s %s has the status %d, want 404", method, path, got)
		}
	}
	for pattern, cells := range parseRights(adminRights + strings.TrimSpace(opsRights)) {
		rest := wildcard.ReplaceAllString(pattern, "x") + "?seconds=1"
		path := "/console" + rest
		sendHeaders(t, n, http.MethodOptions, path, "Origin: "+origin) // This checks that there is no CORS.
		for i, method := range methodColumns {
			expectNotFound(off, method, path)
			expectNotFound(n, method, "/backend"+rest)
			if listed[pattern] == nil {
				expectNotFound(n, method, path)
				continue
			}
			cell := strings.Trim(cells[i], "()+") // The console refuses API keys with prefixes.
			if !slices.Contains(listed[pattern], method) {
				cell = "(" + cell + ")"
			}
			checkRights(t, method, "http://"+n.Addrs().Public[0].String()+path, cell)
		}
	}
	for _, path := range []string{"/v1/backup", "/debug/pprof/heap", "/console/../v1/backup", "/console/..%2Fv1%2Fstatus", "/v1/%62ackup", "//v1/status"} {
		expectNotFound(n, http.MethodGet, "/console"+path)
	}
}

func TestPublicConsoleFollowsOtherSettings(t *testing.T) {
	t.Parallel()
	short := strings.Repeat("s", 31)
	n := runNodeWithAPIKeys(t, "--public-console", "--console=off", "--public-protocols=centrifuge", "--api-keys=short:"+short)
	for _, c := range []struct {
		path, key string
		want      int
	}{
		{"/readyz", "", http.StatusOK},
		{"/console/", "", http.StatusNotFound},
		{"/console/metrics", secretFor("read"), http.StatusOK},
		{"/console/metrics", short, http.StatusUnauthorized},
		{"/console/metrics?api_key=" + secretFor("read"), "", http.StatusUnauthorized},
	} {
		if got := sendHeaders(t, n, http.MethodGet, c.path, "X-API-Key: "+c.key).StatusCode; got != c.want {
			t.Errorf("GET %s with the API key %q has the status %d, want %d", c.path, c.key, got, c.want)
		}
	}
}

func TestAPIKeyReplacesATokenOnlyInThePublicConsole(t *testing.T) {
	t.Parallel()
	n := runNodeWithAPIKeys(t, "--public-console", "--auth=token")
	url := "http://" + n.Addrs().Public[0].String()
	checkRights(t, http.MethodGet, url+"/console/v1/sub/k", "admin")
	if got := accessResult(t, http.MethodGet, url+"/v1/sub/k", "admin"); got != "403" {
		t.Errorf("a client that sends an API key as its token gets %s, want 403", got)
	}
}

func TestPublicConsoleSaysWhereToEraseAUser(t *testing.T) {
	t.Parallel()
	n := runNodeWithAPIKeys(t, "--public-console")
	url := "http://" + n.Addrs().Public[0].String() + "/console/v1/users/42"
	request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-API-Key", secretFor("admin"))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(body), "Backends use /backend") {
		t.Errorf("the erasure gets %s, %v; want a hint at /backend", body, err)
	}
}

func TestPublicConsoleShowsThePublicAPIToBackends(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{"--public-api=true": "../backend", "--public-api=false": "http://admin-listener:6970"} {
		n := openNode(t, "--store=memory", "--api-keys=admin:"+secretFor("admin"), "--public-console", flag)
		if got := n.publicConsolePage().BackendURL; got != want {
			t.Errorf("with %s, the URL for backends is %q, want %q", flag, got, want)
		}
	}
}
