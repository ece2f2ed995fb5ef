package node

import (
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tables record who may use each route. The columns are the methods of methodColumns, and
// each cell names the callers that pass the access check:
//
//	open   every caller, even without an API key; the route itself may need a signature
//	any    API keys with any right
//	read   API keys with the right read or admin
//	push   API keys with the right push or admin
//	admin  only API keys with the right admin
//
// API keys with prefixes are refused, unless the word has a suffix. With "+", they pass if the key
// in the request is one of theirs. With "*", they always pass, and the handler checks the keys.
//
// Parentheses mean that the path does not have the method, so these callers get the status 405.
const (
	adminRights = `
/                           open     open     (open)   (open)   (open)
/console/{file}             open     open     (open)   (open)   (open)
/1/admin/msg/del            (admin)  (admin)  admin    (admin)  (admin)
/1/admin/push/mprivate      (push)   (push)   push     (push)   (push)
/1/admin/push/private       (push)   (push)   push     (push)   (push)
/admin/msg/clean            (admin)  (admin)  admin    (admin)  (admin)
/admin/push                 (push)   (push)   push     (push)   (push)
/api                        (admin)  (admin)  any      (admin)  (admin)
/api/{method}               (admin)  (admin)  any      (admin)  (admin)
/apps/{app}/batch_events    (open)   (open)   open     (open)   (open)
/apps/{app}/channels        open     (open)   (open)   (open)   (open)
/apps/{app}/channels/{channel} open  (open)   (open)   (open)   (open)
/apps/{app}/channels/{channel}/users open (open) (open) (open)  (open)
/apps/{app}/connections     open     (open)   (open)   (open)   (open)
/apps/{app}/events          (open)   (open)   open     (open)   (open)
/apps/{app}/users/{user}/terminate_connections (open) (open) open (open) (open)
/users/{user}/terminate_connections (open) (open) open (open)   (open)
/v1/audit                   read     (read)   (admin)  (admin)  (admin)
/v1/backup                  admin    (admin)  (admin)  (admin)  (admin)
/v1/cluster                 read     (read)   (admin)  (admin)  (admin)
/v1/cluster/owner           read     (read)   (admin)  (admin)  (admin)
/v1/connections             read     (read)   (admin)  (admin)  (admin)
/v1/connections/{id}        (admin)  (admin)  (admin)  (admin)  admin
/v1/drain                   read     (read)   admin    (admin)  admin
/v1/keys                    read     (read)   (admin)  (admin)  (admin)
/v1/keys/{key}              read+    (read)   (admin)  (admin)  (admin)
/v1/keys/{key}/connections  read     (read)   (admin)  (admin)  admin
/v1/keys/{key}/groups       read     (read)   (admin)  (admin)  (admin)
/v1/keys/{key}/inbox        admin    (admin)  admin    (admin)  (admin)
/v1/keys/{key}/presence     read+    (read)   (admin)  (admin)  (admin)
/v1/keys/{key}/receipts     read+    (read)   admin    (admin)  admin
/v1/keys/{key}/messages     admin    (admin)  (admin)  (admin)  admin
/v1/keys/{key}/scheduled    admin    (admin)  (admin)  (admin)  push+
/v1/keys/{key}/tokens       (admin)  (admin)  admin    (admin)  admin
/v1/keys/{key}/webpush      read     (read)   (admin)  (admin)  admin
/v1/me                      any*     (any*)   (any*)   (any*)   (any*)
/v1/phones/import           (admin)  (admin)  admin    (admin)  (admin)
/v1/push                    (push*)  (push*)  push*    (push*)  (push*)
/v1/push/{key}              (push+)  (push+)  push+    (push+)  (push+)
/v1/stats                   read     (read)   (admin)  (admin)  (admin)
/v1/stats/live              read     (read)   (admin)  (admin)  (admin)
/v1/status                  read     (read)   (admin)  (admin)  (admin)
/v1/stream/{key}            admin    admin    push+    push+    admin
/v1/sub/{key}               admin    (admin)  (admin)  (admin)  (admin)
/v1/users/online            read     (read)   read     (admin)  admin
/v1/users/{user}            read     (read)   (admin)  (admin)  admin
/v1/users/{user}/connections (admin) (admin)  (admin)  (admin)  admin
/v1/users/{user}/export     admin    (admin)  (admin)  (admin)  (admin)
/v1/users/{user}/keys       read     (read)   (admin)  (admin)  (admin)
/v1/users/{user}/notifications read  (read)   (admin)  (admin)  (admin)
/v1/users/{user}/phones     read     (read)   admin    (admin)  admin
/v1/users/{user}/phones/test (admin) (admin)  admin    (admin)  (admin)
/v1/users/{user}/tokens     (admin)  (admin)  (admin)  (admin)  admin
/v1/users/{user}/unread     (admin)  (admin)  read     (admin)  (admin)
/v1/why                     read+    (read)   (admin)  (admin)  (admin)
`
	opsRights = `
/debug/pprof/               admin    (admin)  (admin)  (admin)  (admin)
/debug/pprof/profile        admin    (admin)  (admin)  (admin)  (admin)
/debug/pprof/symbol         admin    (admin)  admin    (admin)  (admin)
/debug/pprof/trace          admin    (admin)  (admin)  (admin)  (admin)
/debug/pprof/{profile}      admin    (admin)  (admin)  (admin)  (admin)
/livez                      open     open     (open)   (open)   (open)
/loglevel                   read     (read)   (admin)  admin    (admin)
/metrics                    read     read     (admin)  (admin)  (admin)
/readyz                     open     open     (open)   (open)   (open)
/stat                       read     read     (admin)  (admin)  (admin)
`
)

var methodColumns = []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete}

// limitedCallers has the rights and prefixes of the API keys that have prefixes. The requests of the
// tests concern the key "x".
var limitedCallers = map[string]string{"own-read": "read prefix=x", "own-push": "push prefix=x", "foreign": "read push prefix=y"}

// allowedCallers lists the callers that each word in the tables of rights stands for. A caller is
// one of limitedCallers, or is named after the right of its API key. The caller "" has no API key.
var allowedCallers = map[string][]string{
	"open":  {"", "read", "push", "admin", "own-read", "own-push", "foreign"},
	"any":   {"read", "push", "admin"},
	"any*":  {"read", "push", "admin", "own-read", "own-push", "foreign"},
	"read":  {"read", "admin"},
	"read+": {"read", "admin", "own-read"},
	"push":  {"push", "admin"},
	"push+": {"push", "admin", "own-push"},
	"push*": {"push", "admin", "own-push", "foreign"},
	"admin": {"admin"},
}

func TestAPIKeyRightsOfEveryRoute(t *testing.T) {
	t.Parallel()
	n := runNodeWithAPIKeys(t)
	wildcard := regexp.MustCompile(`\{\w+\}`)
	for table, addr := range map[string]net.Addr{adminRights: n.Addrs().Admin[0], opsRights: n.Addrs().Ops[0]} {
		rows := parseRights(table)
		for _, path := range slices.Sorted(maps.Keys(rows)) {
			// The parameter seconds=1 keeps the pprof profiles short. The v1 API refuses this
			// unknown parameter after the access check, so no request actually drains the node.
			url := "http://" + addr.String() + wildcard.ReplaceAllString(path, "x") + "?seconds=1&key=x"
			for i, method := range methodColumns {
				checkRights(t, method, url, rows[path][i])
			}
		}
	}
}

// An HTTP push without query parameters is handled by an event loop instead of net/http. It must
// need the same right there.
func TestAPIKeyRightsOfPushesInEventLoops(t *testing.T) {
	t.Parallel()
	n := runNodeWithAPIKeys(t)
	checkRights(t, http.MethodPost, "http://"+n.Addrs().Admin[0].String()+"/v1/push/x", "push+")
}

// parseRights returns the cells of a table of rights, by path.
func parseRights(table string) map[string][]string {
	rows := map[string][]string{}
	for line := range strings.Lines(strings.TrimSpace(table)) {
		cells := strings.Fields(line)
		rows[cells[0]] = cells[1:]
	}
	return rows
}

// runNodeWithAPIKeys starts a node that has an API key for each caller, and requires an API key
// from local callers, too.
func runNodeWithAPIKeys(t *testing.T, more ...string) *Node {
	t.Helper()
	flags := []string{"--store=memory", "--api-keys-on-loopback=true"}
	for right, flag := range map[string]string{"admin": "--api-keys-file=", "read": "--api-keys-read-file=", "push": "--api-keys-push-file="} {
		file := filepath.Join(t.TempDir(), right)
		if err := os.WriteFile(file, []byte(right+":"+secretFor(right)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		flags = append(flags, flag+file)
	}
	for caller, words := range limitedCallers {
		flags = append(flags, "--api-keys="+caller+" "+words+" secret="+secretFor(caller))
	}
	n, _ := runNode(t, append(flags, more...)...)
	return n
}

func secretFor(right string) string { return "0123456789abcdef0123456789abcdef-" + right }

// checkRights sends the request once with each kind of API key and once without. It compares the
// statuses with the given cell of a table of rights.
func checkRights(t *testing.T, method, url, cell string) {
	t.Helper()
	word := strings.Trim(cell, "()")
	allowed := allowedCallers[word]
	if allowed == nil {
		t.Fatalf("%s %s has the unknown cell %q", method, url, cell)
	}
	for _, caller := range allowedCallers["open"] {
		want := "allowed"
		switch {
		case !slices.Contains(allowed, caller) && caller == "":
			want = "401"
		case !slices.Contains(allowed, caller):
			want = "403"
		case word != cell:
			want = "405"
		}
		if got := accessResult(t, method, url, caller); got != want {
			t.Errorf("%s %s with the right %q: %s, want %s", method, url, caller, got, want)
		}
	}
}

// accessResult sends a request on a new connection. It returns "401", "403" or "405" if that is the
// status of the response, and otherwise "allowed".
func accessResult(t *testing.T, method, url, caller string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if caller != "" {
		r.Header.Set("Authorization", "Bearer "+secretFor(caller))
	}
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	response.Body.Close()
	switch response.StatusCode {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed:
		return response.Status[:3]
	}
	return "allowed"
}
