package browser

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// sdkProject has the JavaScript package, React and Vite installed.
const sdkProject = "../clients/sdk"

const sdkSecret = "a secret for the tests of the JavaScript package"

const sdkConfig = `
auth = "token"
personal_key_prefix = "inbox:#"
store_timeout = "1m"
first_packet_timeout = "1m"
namespace = [
	{prefix = "room:", subscribe = "users", publish = "users", presence = "users"},
	{prefix = "news:", subscribe = "users"},
	{prefix = "live:", resume = "requested"},
	{prefix = "answer:", subscribe = "users", stream_stop = true},
]
`

// sdkSite is a node, and a web site whose page uses the JavaScript package.
type sdkSite struct {
	t       *testing.T
	project string // sdkProject, or its copy from the latest release
	url     string
	node    *testkit.Node
	flags   []string // the flags of the node

	// Pages reach the node through the network and then through the balancer.
	network  *testkit.FaultProxy
	balancer *testkit.SwitchProxy

	tokenStatus   atomic.Int64 // the status with which the site refuses tokens, or 0
	tokenLifetime atomic.Int64 // in seconds; 0 means an hour
	tokenCount    atomic.Int64 // the number of tokens that the site has issued
}

func needSDKProject(t *testing.T) {
	t.Helper()
	testenv.Program(t, "node")
	testenv.File(t, "the JavaScript package", sdkProject+"/node_modules/gopush/dist")
}

func startSDKSite(t *testing.T, flags ...string) *sdkSite {
	t.Helper()
	return startSDKSiteFrom(t, sdkProject, flags...)
}

// startSDKSiteFrom is like startSDKSite, but takes the page and the package from the given project.
func startSDKSiteFrom(t *testing.T, project string, flags ...string) *sdkSite {
	t.Helper()
	needSDKProject(t)
	script, err := exec.Command(project+"/node_modules/.bin/esbuild", "--bundle", "--format=esm", project+"/page.js").Output()
	if err != nil {
		t.Fatalf("bundle page.js: %v", err)
	}
	worker, err := os.ReadFile(project + "/node_modules/gopush/service-worker.js")
	if err != nil {
		t.Fatal(err)
	}
	s := &sdkSite{t: t, project: project, flags: append(flags, sdkFlags(t, sdkSecret)...)}
	s.node = testkit.StartNode(t, s.flags...)
	s.balancer = testkit.NewSwitchProxy(t, s.node.Public[0])
	s.network = testkit.NewFaultProxy(t, s.balancer.Addr())

	mux := http.NewServeMux()
	serve := func(path, contentType, content string) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", contentType)
			_, _ = io.WriteString(w, content)
		})
	}
	serve("/", "text/html", `<!doctype html><script type="module" src="/page.js"></script>`)
	serve("/page.js", "text/javascript", string(script))
	serve("/gopush-worker.js", "text/javascript", string(worker)+pushEventShim)
	mux.HandleFunc("/token", s.serveToken)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

// serveToken signs a token for the parameter "user", and for the parameter "key" if there is one. A
// connection token subscribes to live:1, where such a subscription cannot resume.
func (s *sdkSite) serveToken(w http.ResponseWriter, r *http.Request) {
	if status := s.tokenStatus.Load(); status != 0 {
		w.WriteHeader(int(status))
		return
	}
	now := time.Now().Unix()
	claims := jwt.MapClaims{"sub": r.FormValue("user"), "iat": now, "exp": now + cmp.Or(s.tokenLifetime.Load(), 3600)}
	if key := r.FormValue("key"); key != "" {
		claims["channel"] = key
	} else {
		claims["channels"] = []string{"live:1"}
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(sdkSecret))
	if err != nil {
		s.t.Error(err)
	}
	s.tokenCount.Add(1)
	_, _ = io.WriteString(w, token)
}

// open loads the page in a tab, creates a client with the given options, and runs a script.
func (s *sdkSite) open(p *tab, user, options, script string) *tab {
	s.t.Helper()
	p.navigate(s.url)
	p.evaluate(fmt.Sprintf("signIn(%s, %s, {%s}); %s; 0", quoteJS("http://"+s.network.Addr()), quoteJS(user), options, script))
	return p
}

// push stores one message for each text, and returns the ID of the last message.
func (s *sdkSite) push(key string, texts ...string) (id string) {
	s.t.Helper()
	for _, text := range texts {
		id = s.node.PushID(url.PathEscape(key), quoteJS(text), "")
	}
	return id
}

// ask sends a request that must succeed to the admin listener, and returns the response's body.
func (s *sdkSite) ask(method, path, body string, header ...string) string {
	s.t.Helper()
	response := testkit.DoHTTP(s.t, method, s.node.AdminURL(path), body, header...)
	if response.Status >= 300 {
		s.t.Fatalf("%s %s: status %d: %s", method, path, response.Status, response.Body)
	}
	return response.Body
}

// write sends text to a stream. The method PUT creates the stream, and POST appends to it.
func (s *sdkSite) write(method, key, text string, header ...string) {
	s.t.Helper()
	s.ask(method, "/v1/stream/"+key, text, append(header, "Content-Type", "text/plain")...)
}

// awaitState waits until the page's live value with the given name has the described state.
func (p *tab) awaitState(name, want string) {
	p.t.Helper()
	if !pollBrowser(func() bool { return p.evaluate("states."+name+".at(-1)") == want }) {
		p.t.Fatalf("%s never became %s; its states:\n%s", name, want, p.statesOf(name))
	}
}

// expectNever checks that no state of a live value has contained the text.
func (p *tab) expectNever(name, text string) {
	p.t.Helper()
	if states := p.statesOf(name); strings.Contains(states, text) {
		p.t.Errorf("%s had a state with %s:\n%s", name, text, states)
	}
}

func (p *tab) statesOf(name string) string {
	p.t.Helper()
	return p.evaluate("states." + name + `.join("\n")`)
}

// expectValue checks the value of an expression.
func (p *tab) expectValue(expression, want string) {
	p.t.Helper()
	if got := p.evaluate(expression); got != want {
		p.t.Errorf("%s = %s, want %s", expression, got, want)
	}
}

// networkError matches the errors that Firefox itself logs when it cannot reach the node.
var networkError = regexp.MustCompile(`^(Firefox can.t establish|The connection to ws:|Cross-Origin Request Blocked)`)

// expectNoErrors checks that the page has had no uncaught exception, and has logged no error.
func (p *tab) expectNoErrors() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, text := range p.errors {
		if !networkError.MatchString(text) {
			p.t.Errorf("in the page: %s", text)
		}
	}
}

// newSibling opens another tab that shares the cookies and the storage of p.
func (p *tab) newSibling() *tab {
	p.t.Helper()
	var tree struct {
		Contexts []struct{ UserContext string }
	}
	p.must(p.b.call("browsingContext.getTree", jsonObject{"root": p.context}, &tree))
	var created struct{ Context string }
	p.must(p.b.call("browsingContext.create", jsonObject{"type": "window", "userContext": tree.Contexts[0].UserContext}, &created))
	return &tab{t: p.t, b: p.b, context: created.Context}
}
