package node

import (
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

const descriptionFile = "../../docs/reference/openapi.yaml"

// The OpenAPI description has each method of each path below /v1, and nothing else. The tests in
// test/backends check its parameters and responses.
func TestOpenAPIHasEveryRoute(t *testing.T) {
	t.Parallel()
	n, _ := runNode(t, "--store=pebble", "--data="+t.TempDir(), "--min-free-bytes=0")
	paths := servedPaths(t)
	admin := servedRoutes(t, n.Addrs().Admin[0], paths["admin"])
	public := servedRoutes(t, n.Addrs().Public[0], paths["public"])

	// These two routes are those of /v1/users/{user}, for the user whose ID is "online".
	admin = slices.DeleteFunc(admin, func(r string) bool { return r == "GET /v1/users/online" || r == "DELETE /v1/users/online" })
	// A route of both listeners is described once, for the admin listener.
	public = slices.DeleteFunc(public, func(r string) bool { return slices.Contains(admin, r) })

	describedAdmin, describedPublic := describedRoutes(t)
	for kind, lists := range map[string][2][]string{"admin": {admin, describedAdmin}, "public": {public, describedPublic}} {
		served, described := lists[0], lists[1]
		for _, route := range slices.Concat(served, described) {
			if !slices.Contains(described, route) {
				t.Errorf("%s lacks %s, of %s listeners", descriptionFile, route, kind)
			} else if !slices.Contains(served, route) {
				t.Errorf("%s has %s, which %s listeners do not serve", descriptionFile, route, kind)
			}
		}
	}
}

// servedRoutes returns the routes below /v1 as "METHOD PATH". It learns the methods of a path from
// the response to a method that no path has.
func servedRoutes(t *testing.T, addr net.Addr, paths []string) (routes []string) {
	t.Helper()
	wildcard := regexp.MustCompile(`\{\w+\}`)
	for _, path := range paths {
		if !strings.HasPrefix(path, "/v1/") {
			continue
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, "http://"+addr.String()+wildcard.ReplaceAllString(path, "x"), nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Close = true
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != http.StatusMethodNotAllowed {
			t.Fatalf("PATCH %s: %s, want the status 405", path, response.Status)
		}
		for method := range strings.SplitSeq(response.Header.Get("Allow"), ", ") {
			if method != http.MethodOptions { // Only browsers send it, for CORS.
				routes = append(routes, method+" "+path)
			}
		}
	}
	return routes
}

// describedRoutes returns the routes of the description as "METHOD PATH". A path that names its own
// servers belongs to the public listeners.
func describedRoutes(t *testing.T) (admin, public []string) {
	t.Helper()
	var description struct {
		Info  struct{ Version string }
		Paths map[string]map[string]any
	}
	text, err := os.ReadFile(descriptionFile)
	if err == nil {
		err = yaml.Unmarshal(text, &description)
	}
	if err != nil {
		t.Fatal(err)
	}
	if description.Info.Version != Version {
		t.Errorf("%s has the version %s, want %s", descriptionFile, description.Info.Version, Version)
	}
	for path, item := range description.Paths {
		for member := range item {
			switch route := strings.ToUpper(member) + " " + path; {
			case member == "parameters" || member == "servers":
			case item["servers"] != nil:
				public = append(public, route)
			default:
				admin = append(admin, route)
			}
		}
	}
	return admin, public
}
