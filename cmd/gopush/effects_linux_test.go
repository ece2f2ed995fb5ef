package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/config"
	"gopush/internal/testkit"
)

// An effect is what a flag changes in a transcript, which has a command's requests and output.
type effect struct {
	flag string // with its value
	// want is a regular expression that matches the transcript only with the flag. It must not
	// match by chance, for example in a port or in a random secret.
	want string
	// others has further arguments for both runs. With "<binary", the input is invalid UTF-8. With
	// ">terminal", the output goes to a terminal.
	others string
}

// plainRuns has, for each command, the arguments with which it ends by itself. The address keeps
// the command away from a node on the default port.
var plainRuns = map[string]string{
	"audit": "--admin=$NODE", "backup": "--admin=$NODE file", "connections": "--admin=$NODE", "keys": "--admin=$NODE",
	"receipts": "--admin=$NODE k", "top": "--admin=$NODE", "why": "--admin=$NODE k", "token": "--admin=$NODE secret",
	"phone test": "--admin=$NODE ann", "user status": "--admin=$NODE ann", "user export": "--admin=$NODE ann",
	"user disconnect": "--admin=$NODE bob", "user erase": "--admin=$NODE bob", "user revoke": "--admin=$NODE bob",
	"push": "--addr=$NODE other", "sub": "--addr=ws://$NODE --after=0 --count=1 k", "health": "--ops=$NODE --timeout=1m",
	"check-config": "", "postgres sql": "",
	"ring": "--nodes=n1", "init": "--dns=off", "import centrifugo": "$FILES/centrifugo.json",
}

// effects has the effects of the flags, by command. Those under "" apply to every command that has
// the flag and no entry of its own.
var effects = map[string][]effect{
	"": {
		{"--admin=$NODE/prefix", `> \w+ /prefix/`, ""},
		{"--api-key=a-long-enough-secret", "Authorization: Bearer a-long-enough-secret", ""},
		{"--config=$FILES/gopush.toml", "Authorization: Bearer the-secret-of-the-file", ""},
		{"--tls-ca=$CA", `> \w+ /`, "--addr=https://$TLS"},
		{"--tls-cert=$CERT", "certificate of client", "--addr=https://$TLS --tls-ca=$CA --tls-key=$KEY"},
		{"--tls-key=$KEY", "certificate of client", "--addr=https://$TLS --tls-ca=$CA --tls-cert=$CERT"},
		{"--json", `output: \{`, ""},
		{"--limit=7", "limit=7", ""},
		{"--user=carl", `\?.*user=carl`, ""},
	},
	"connections": {
		{"--key=k", "key=k", ""},
		{"--name=Ann", "name=Ann", ""},
		{"--address=192.0.2.0/24", "address=192.0.2.0%2F24", ""},
		{"--node=n1", "node=n1", ""},
		{"--speaks=redis", "speaks=redis", ""},
		{"--slow", "show=slow", ""},
		{"--newest", "sort=connected", ""},
	},
	"health": {
		{"--ops=$NODE/prefix", "GET /prefix/readyz", ""},
		{"--live", "GET /livez", ""},
		{"--timeout=1ns", "errors: .*(deadline exceeded|timeout)", ""},
		{"--config=missing.toml", "errors: .*--config: ", "--ops= --config=$FILES/ops.toml"},
	},
	"push": {
		{"--addr=$NODE/prefix", "POST /prefix/", ""},
		{"--expire=90s", `expire\W+90`, ""},
		{"--wake-after=30s", `wake_after\W+30`, ""},
		{"--idempotency-key=once", `(?i)idempotency.key\W+once`, ""},
		{"--bytes", "pushed 1 message", "<binary"},
		{"--retry=1m", "result: <nil>", "--addr=$NODE/flaky"},
		{"--replace=state", `replace\W+state`, ""},
		{"--edit=$OTHER_ID", `edit\W+\d+`, ""},
		{`--phone={"expo":{"sound":"bell"}}`, `sound\W+bell`, "--wake-after=30s"},
		{"--priority=low", `priority\W+low`, ""},
		{"--at=$TOMORROW", `[?&]at=\d|"at":\W*\d`, ""},
		{"--delay=2h", `delay\W+7200`, ""},
		{"--schedule=reminder", `schedule\W+reminder`, "--delay=2h"},
		{"--list", "GET /v1/keys/other/schedule", ""},
		{"--cancel=reminder", "DELETE .*reminder", ""},
		{"--cancel-all", "DELETE /v1/keys/other/schedule", ""},
	},
	"sub": {
		{"--addr=ws://$NODE/prefix", "GET /prefix", ""},
		{"--after=$ID", "output: second", ""},
		{"--count=2", "second", ""},
		{"--token=$TOKEN", "Authorization: Bearer", ""},
		{"--device=laptop", "device=laptop", "--token=$TOKEN"},
		{"--heartbeat=90s", "heartbeat=90", ""},
		{"--config=missing.toml", "errors: (?s).*missing.toml", ""},
		{"--tls-ca=$CA", "output: first", "--addr=wss://$TLS"},
		{"--tls-cert=$CERT", "certificate of client", "--addr=wss://$TLS --tls-ca=$CA --tls-key=$KEY"},
		{"--tls-key=$KEY", "certificate of client", "--addr=wss://$TLS --tls-ca=$CA --tls-cert=$CERT"},
	},
	"token": {
		{"--lifetime=12h", `(lifetime|expire)\W+43200`, ""},
		{"--quiet", `output: \S+\s*file:`, ">terminal"},
		{"--public=wss://push.example.com", "push.example.com", ">terminal"},
		{"--revoke", "/revoke|DELETE ", ""},
		{"--user=carl", `"user":"carl"`, ""},
		{"--jwt", "output: eyJ", "--config=$FILES/gopush.toml"},
		{"--hmac-secret-file=$FILES/secret", "output: eyJ", "--jwt"},
	},
	"top": {{"--once", "result: <nil>", ">terminal"}},
	"ring": {
		{"--nodes=n2:100", "n2", "--shares"},
		{"--shares", `n1\s+1\s+(1|100)`, ""},
	},
	"init": {
		{"--domain=push.example.com", "push.example.com", ""},
		{"--origin=https://app.example.org", "app.example.org", ""},
		{"--dir=elsewhere", "elsewhere", ""},
		{"--env", "GOPUSH_STORE", ""},
		{"--listen=127.0.0.1:7777", `127\.0\.0\.1:7777\b`, ""},
		{"--acme-directory=https://ca.invalid/directory", "ca.invalid", "--domain=push.example.com"},
	},
	"check-config":      {{"--example", `# public = `, ""}},
	"import centrifugo": {{"--from=5", `Centrifugo 5`, "--from=6"}},
	"postgres sql": {
		{"--schema=mine", "mine", ""},
		{"--parts=outbox", "outbox", "--parts=store"},
		{"--node-role=nodes_role", "nodes_role", ""},
		{"--app-role=apps_role", "apps_role", ""},
	},
}

// testedElsewhere has the flags whose effect needs more than a transcript, such as a database or
// a backup. Each has the file with its test.
var testedElsewhere = map[string]string{
	"check-config --connect": "test/deploy/connect_test.go",
	"copy-store --from":      "cmd/gopush/testdata/copystore.txtar",
	"copy-store --to":        "cmd/gopush/testdata/copystore.txtar",
	"init --dns":             "cmd/gopush/testdata/init.txtar",
	"init --root":            "test/docs/https_linux_test.go",
	"init --service":         "test/docs/https_linux_test.go",
	"repair --data":          "test/node/repair_test.go",
	"restore --data":         "cmd/gopush/testdata/backup.txtar",
}

// A new flag fails this test until it has an entry in a table above. The settings of a node have
// their own tests. The commands that measure are left out, because each run would take seconds.
func TestEachFlagHasAnEffect(t *testing.T) {
	t.Parallel()
	parser, err := kong.New(new(cli), append(config.Options(nil), kong.Vars{"version": ""})...)
	if err != nil {
		t.Fatal(err)
	}
	s := newStage(t)

	isSetting := map[string]bool{}
	commands := parser.Model.Leaves(false)
	for _, flag := range commands[slices.IndexFunc(commands, isServe)].Flags {
		isSetting[flag.Name] = true
	}
	for _, node := range commands {
		command := regexp.MustCompile(` \(.*\)`).ReplaceAllString(node.Path(), "")
		if isServe(node) || strings.HasSuffix(command, "demo") {
			continue
		}
		for _, flag := range node.Flags {
			if command != "check-config" || !isSetting[flag.Name] {
				s.checkFlag(command, "--"+flag.Name)
			}
		}
	}
}

func isServe(command *kong.Node) bool { return command.Name == "serve" }

// A stage runs commands against a node, through a proxy that records their requests.
type stage struct {
	t         *testing.T
	node      *testkit.Node
	variables map[string]string // for the arguments in the tables
	plain     map[string]string // the transcripts of the runs without a flag, by command line

	mu        sync.Mutex
	requests  strings.Builder
	hasFailed bool // a request below /flaky has failed in this run
}

func newStage(t *testing.T) *stage {
	const secret = "a secret of thirty-two bytes or more"
	s := &stage{t: t, plain: map[string]string{}}
	s.node = testkit.StartNodeWith(t, t.TempDir(), []string{"gopush"}, "--events", "--jwt.hmac-secret", secret,
		"--namespace", `[{"prefix":"secret","subscribe":"token"}]`)
	id := s.node.PushID("k", `"first"`, "?expire=3600")
	s.node.Push("k", `"second"`, "?expire=3600")

	ca := testkit.NewAuthority(t, "authority")
	pair, err := tls.LoadX509KeyPair(ca.Sign("node", time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	plain, secure := httptest.NewServer(s), httptest.NewUnstartedServer(s)
	secure.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)

	files := t.TempDir()
	for name, text := range map[string]string{
		"gopush.toml":     fmt.Sprintf("api_keys = [\"file:the-secret-of-the-file\"]\n[jwt]\nhmac_secret = %q\n", secret),
		"ops.toml":        fmt.Sprintf("ops = [%q]\n", plain.Listener.Addr()),
		"secret":          secret,
		"centrifugo.json": `{"token_hmac_secret_key":"` + secret + `","client":{"allowed_origins":["https://app.example"]}}`,
	} {
		testkit.WriteFile(t, filepath.Join(files, name), []byte(text))
	}
	cert, key := ca.Sign("client", time.Hour)
	s.variables = map[string]string{
		"NODE": plain.Listener.Addr().String(), "TLS": secure.Listener.Addr().String(), "CA": ca.File, "CERT": cert, "KEY": key,
		"FILES": files, "ID": id, "OTHER_ID": s.node.PushID("other", "1", "?expire=3600"),
		"TOKEN":    s.node.RegisterToken("k", `{"user":"ann"}`),
		"TOMORROW": time.Now().Add(24 * time.Hour).UTC().Format(time.RFC3339),
	}
	return s
}

// ServeHTTP records r, and passes it on to the listener that has its path.
func (s *stage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := httputil.DumpRequest(r, true) // If the body is incomplete, the node notices.
	s.mu.Lock()
	fmt.Fprintf(&s.requests, "> %s\n", request)
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		fmt.Fprintln(&s.requests, "with the certificate of", r.TLS.PeerCertificates[0].Subject.CommonName)
	}
	fails := strings.HasPrefix(r.URL.Path, "/flaky") && !s.hasFailed
	s.hasFailed = s.hasFailed || fails
	s.mu.Unlock()
	if fails {
		http.Error(w, "try again", http.StatusServiceUnavailable)
		return
	}

	r.URL.Path, r.URL.RawPath = regexp.MustCompile(`^/(prefix|flaky)`).ReplaceAllString(r.URL.Path, ""), ""
	listener := s.node.Admin[0]
	switch r.URL.Path {
	case "/readyz", "/livez":
		listener = s.node.Ops[0]
	case "/sub", "/1/time/get", "/v1/ack/k":
		listener = s.node.Public[0]
	}
	proxy := httputil.ReverseProxy{
		Rewrite:  func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: listener}) },
		ErrorLog: log.New(io.Discard, "", 0),
	}
	proxy.ServeHTTP(w, r)
}

func (s *stage) checkFlag(command, flag string) {
	if file, ok := testedElsewhere[command+" "+flag]; ok {
		if text, err := os.ReadFile("../../" + file); !bytes.Contains(text, []byte(flag)) {
			s.t.Errorf("%s does not test %s of gopush %s: %v", file, flag, command, err)
		}
		return
	}
	all := slices.Concat(effects[command], effects[""])
	i := slices.IndexFunc(all, func(e effect) bool { return e.flag == flag || strings.HasPrefix(e.flag, flag+"=") })
	arguments, canRun := plainRuns[command]
	if i < 0 || !canRun {
		s.t.Errorf("no test sees the effect of gopush %s %s; add it to a table", command, flag)
		return
	}

	e, line := all[i], strings.Join([]string{command, arguments, all[i].others}, " ")
	if s.plain[line] == "" {
		s.plain[line] = s.run(line)
	}
	want := regexp.MustCompile(e.want)
	if want.MatchString(s.plain[line]) {
		s.t.Errorf("gopush %s shows %q even without %s:\n%.1500s", line, want, flag, s.plain[line])
	}

	got := s.run(line + " " + e.flag)
	// Success shows that the node has understood the flag. But an error can be the flag's effect,
	// and two commands also fail if a user has got nothing.
	mayFail := strings.HasPrefix(e.want, "errors: ") || command == "phone test" || command == "why"
	hasFailed := !mayFail && !strings.Contains(got, "result: <nil>")
	if hasFailed || !want.MatchString(got) {
		s.t.Errorf("gopush %s %s fails, or does not show %q:\n%.1500s", line, e.flag, want, got)
	}
}

// run runs gopush in a new directory, and returns the transcript. It includes the configuration, if
// the command writes one.
func (s *stage) run(line string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.WaitTimeout)
	defer cancel()
	stdout, stderr := &screen{stop: cancel}, &screen{stop: cancel}
	cmd := exec.CommandContext(ctx, "gopush")
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = s.t.TempDir(), strings.NewReader("text\n"), stdout, stderr

	awaitOutput := func() {}
	for arg := range strings.FieldsSeq(line) {
		switch arg {
		case "<binary":
			cmd.Stdin = strings.NewReader("\xff\n")
		case ">terminal":
			terminal, shown := openTerminal(s.t)
			var copying sync.WaitGroup
			copying.Go(func() { io.Copy(stdout, shown) })
			cmd.Stdout, awaitOutput = terminal, func() { terminal.Close(); copying.Wait() }
		default:
			cmd.Args = append(cmd.Args, os.Expand(arg, func(name string) string { return s.variables[name] }))
		}
	}
	err := cmd.Run()
	awaitOutput()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		s.t.Errorf("gopush %s does not end: %s", line, stderr)
	}
	written, _ := os.ReadFile(filepath.Join(cmd.Dir, "gopush.toml")) // Most commands write none.

	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.requests.Reset()
	s.hasFailed = false
	return fmt.Sprintf("%s\nresult: %v\nerrors: %s\noutput: %s\nfile: %s", &s.requests, err, stderr, stdout, written)
}

// A screen collects output, and stops a command that shows that it would run for ever.
type screen struct {
	testkit.SyncBuffer
	stop func()
}

func (s *screen) Write(p []byte) (int, error) {
	n, err := s.SyncBuffer.Write(p)
	if text := s.String(); strings.Contains(text, "; reconnecting in ") || strings.Contains(text, enterAltScreen) {
		s.stop()
	}
	return n, err
}
