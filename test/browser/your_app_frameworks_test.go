package browser

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// framework adds the code of a page in docs/frameworks to one of the apps in testdata/frameworks.
// The README in that folder describes the routes that all these apps have.
type framework struct {
	need    func(t *testing.T)
	write   func(a *yourApp, page string)
	command string
	check   func(v *visitor) // covers what only this framework has, and may be nil
}

// These patterns find the name and value of a form's CSRF token, and the token of the layout.
const (
	csrfField   = `type="hidden" name="(\w+)" value="([^"]+)"`
	layoutToken = `<gopush-live id="live-page" token="([^"]+)"`
)

const phpCommand = "PHP_CLI_SERVER_WORKERS=4 exec php -d session.save_path=sessions -S 127.0.0.1:$PORT index.php"

func frameworks() map[string]framework {
	needPHP := func(t *testing.T) { testenv.Program(t, "php") }
	return map[string]framework{
		"flask": {
			need: func(t *testing.T) { needPythonModules(t, "flask, flask_wtf, jwt, requests") },
			write: func(a *yourApp, page string) {
				a.write("live.py", a.block(page, "python live.py"))
				a.write("app.py", a.read("app.py")+a.blocks(page, "python signal", "python session", "python csrf", "python bell"))
				a.write("templates/layout.html", a.layout(page, "html"))
			},
			command: flaskCommand,
		},
		"django": {
			need: func(t *testing.T) { needPythonModules(t, "django, jwt, requests") },
			write: func(a *yourApp, page string) {
				a.write("live.py", a.blocks(page, "python live.py", "python session"))
				a.write("bell.py", a.block(page, "python bell"))
				settings := strings.Replace(a.read("settings.py"), "django.contrib.sessions.middleware.SessionMiddleware", "live.Sessions", 1)
				a.write("settings.py", settings+a.block(page, "python settings"))
				a.write("templates/layout.html", a.layout(page, "html"))
			},
			command: `export DJANGO_SETTINGS_MODULE=settings
				/usr/bin/python3 -m django migrate
				exec /usr/bin/python3 -m django runserver --noreload $PORT`,
			check: func(v *visitor) {
				v.find(v.get("/async"), layoutToken)
				before := v.lastSignal()
				v.get("/cancel")
				v.awaitSignal("a write whose user has left", before)
			},
		},
		"rails": {
			need: func(t *testing.T) {
				testenv.Program(t, "puma")
				for _, gem := range []string{"railties", "activejob", "jwt"} {
					testenv.Need(t, "the gem "+gem, exec.Command("ruby", "-e", "gem ARGV[0]", gem).Run)
				}
			},
			write: func(a *yourApp, page string) {
				a.write("guide.rb", a.blocks(page, "ruby live.rb", "ruby signal", "ruby user", "ruby session", "ruby bell"))
				a.write("public/static/live-recorder.js", a.read("static/live-recorder.js"))
				a.write("app/views/layouts/application.html.erb", a.layout(page, "erb"))
			},
			command: "exec puma --bind tcp://127.0.0.1:$PORT",
			check: func(v *visitor) {
				before := v.lastSignal()
				v.send("POST", "/api", nil)
				v.awaitSignal("a write through the API", before)
			},
		},
		"laravel": {
			need: func(t *testing.T) {
				needPHP(t)
				testenv.File(t, "Laravel", "/usr/share/php/Illuminate/autoload.php")
				testenv.File(t, "Guzzle", "/usr/share/php/GuzzleHttp/autoload.php")
			},
			write: func(a *yourApp, page string) {
				a.save(page, "php config/live.php", "php app/Live.php", "php app/Sessions.php")
				a.writePHP(page, "signal", "register", "token", "notify")
				a.write("views/layout.blade.php", a.layout(page, "blade"))
			},
			command: phpCommand,
			check:   (*visitor).checkLivewire,
		},
		"php": {
			need: needPHP,
			write: func(a *yourApp, page string) {
				a.save(page, "php live.php")
				a.writePHP(page, "start", "csrf", "token", "notify")
				a.write("layout.php", a.layout(page, "php"))
			},
			command: phpCommand,
		},
	}
}

// layout returns the layout of a framework's page, whose blocks have the given language.
func (a *yourApp) layout(page, language string) string {
	return documentStart + a.block(page, language+" head") + "<body>" + a.block(page, language+" body")
}

// writePHP saves statements of the manual as files that the app includes.
func (a *yourApp) writePHP(page string, names ...string) {
	for _, name := range names {
		a.write("guide/"+name+".php", "<?php\n"+a.block(page, "php "+name))
	}
}

func TestYourAppInEachFramework(t *testing.T) {
	t.Parallel()
	for name, f := range frameworks() {
		t.Run(name, func(t *testing.T) {
			forEachBrowser(t, func(t *testing.T, b *browser) {
				f.need(t)
				needSDKProject(t)
				a := newYourApp(t, nil)
				if err := os.CopyFS(a.dir, os.DirFS("testdata/frameworks/"+name)); err != nil {
					t.Fatal(err)
				}
				a.write("comments.txt", "")
				a.write("bell.html", strings.ReplaceAll(a.block(yourAppPage, "html bell"), "{{ push_public_url }}", a.publicURL))
				a.download("static/live-recorder.js")
				f.write(a, "docs/frameworks/"+name+".md")
				a.startBackend("mkdir sessions\n" + f.command)

				ben := a.newVisitor()
				ben.checkAnonymous()
				ben.get("/login/43")
				ben.checkUser("43")
				ben.checkRefreshKeepsSession()
				ben.checkWhatSignals()
				ben.checkRefreshSavesCredentials()
				if f.check != nil {
					f.check(ben)
				}
				a.checkPages(b, ben)
				ben.checkHangingNode()

				// A write succeeds although the node refuses the connection.
				if got := ben.post("/", "without a node", "navigate"); got.Header.Get("Location") == "" {
					t.Errorf("without a node, a comment gets the status %d: %s", got.Status, got.Body)
				}
			})
		})
	}
}

// visitor uses an app without a browser. It keeps cookies, and follows no redirect.
type visitor struct {
	*yourApp
	client *http.Client
}

func (a *yourApp) newVisitor() *visitor {
	jar, _ := cookiejar.New(nil)
	stop := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &visitor{a, &http.Client{Jar: jar, CheckRedirect: stop, Timeout: browserTimeout}}
}

// send sends a request. The arguments after form are header names and values, in alternation.
func (v *visitor) send(method, path string, form url.Values, header ...string) testkit.Response {
	v.t.Helper()
	request, _ := http.NewRequest(method, v.url+path, strings.NewReader(form.Encode()))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := v.client.Do(request)
	if err != nil {
		v.t.Fatal(err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= http.StatusInternalServerError {
		v.t.Fatalf("%s %s gets %s (%v): %.2000s", method, path, response.Status, err, body)
	}
	return testkit.Response{Status: response.StatusCode, Header: response.Header, Body: string(body)}
}

func (v *visitor) get(path string, header ...string) testkit.Response {
	v.t.Helper()
	return v.send("GET", path, nil, header...)
}

// find returns the groups of the first match of pattern in a response.
func (v *visitor) find(response testkit.Response, pattern string) []string {
	v.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(response.Body)
	if match == nil {
		v.t.Fatalf("a response with the status %d lacks %s:\n%s", response.Status, pattern, response.Body)
	}
	return match[1:]
}

// post sends a text with a valid CSRF token. The mode is "navigate" for a form, and "cors" for a
// script's request.
func (v *visitor) post(path, text, mode string) testkit.Response {
	v.t.Helper()
	csrf := v.find(v.get("/?form=1"), csrfField)
	return v.send("POST", path, url.Values{csrf[0]: {csrf[1]}, "text": {text}}, "Sec-Fetch-Mode", mode)
}

// comment sends the form, and waits for its signal.
func (v *visitor) comment(text string) {
	v.t.Helper()
	before := v.lastSignal()
	if got := v.post("/", text, "navigate"); got.Header.Get("Location") == "" {
		v.t.Fatalf("a comment gets the status %d: %s", got.Status, got.Body)
	}
	v.awaitSignal("an accepted form", before)
}

// checkUser checks that the layout's token belongs to the signed-in user, and not to the user 7,
// whom the page shows.
func (v *visitor) checkUser(id string) {
	token := v.find(v.get("/"), layoutToken)[0]
	v.expectSubscribeStatus("inbox:#"+id, token, http.StatusOK)
	v.expectSubscribeStatus("inbox:#7", token, http.StatusForbidden)
}

// checkAnonymous checks that a visitor who is not signed in does not count as a user.
func (v *visitor) checkAnonymous() {
	token := v.find(v.get("/"), layoutToken)[0]
	v.expectSubscribeStatus("app", token, http.StatusOK)
	v.expectSubscribeStatus("news:all", token, http.StatusForbidden)
	if got := v.get("/live-token"); got.Status != http.StatusUnauthorized {
		v.t.Errorf("a visitor's request for the bell's token gets %d, want 401", got.Status)
	}
}

// checkRefreshKeepsSession sends a refresh between a form and the page that shows its flash
// message. A refresh that does not save the session cannot overwrite a newer one either.
func (v *visitor) checkRefreshKeepsSession() {
	v.get("/login/43") // This resets the count of views.
	v.comment("first")
	files, _ := filepath.Glob(filepath.Join(v.dir, "sessions", "*"))
	savedAt := time.Now().Add(-time.Minute).Truncate(time.Second)
	for _, file := range files {
		if err := os.Chtimes(file, savedAt, savedAt); err != nil {
			v.t.Fatal(err)
		}
	}

	refresh := v.get("/", "Gopush-Refresh", "1")
	v.find(refresh, "View 2")
	for _, cookie := range refresh.Header.Values("Set-Cookie") {
		// Laravel repeats the session's CSRF token in a cookie of its own.
		if !strings.HasPrefix(cookie, "XSRF-TOKEN=") {
			v.t.Errorf("a refresh sets the cookie %s", cookie)
		}
	}
	for _, file := range files {
		if info, err := os.Stat(file); err != nil || !info.ModTime().Equal(savedAt) {
			v.t.Errorf("a refresh has written or prolonged the session %s (%v)", filepath.Base(file), err)
		}
	}
	caching := strings.Join(refresh.Header.Values("Vary"), ",") + refresh.Header.Get("Cache-Control")
	if !regexp.MustCompile("Cookie|private|no-store").MatchString(caching) {
		v.t.Errorf("a shared cache may give a refresh to other users: %v", refresh.Header)
	}

	v.find(v.get("/"), `(?s)Saved.*View 2`)
	if next := v.get("/"); strings.Contains(next.Body, "Saved") || !strings.Contains(next.Body, "View 3") {
		v.t.Errorf("a page view has not saved the session:\n%s", next.Body)
	}
}

// checkRefreshSavesCredentials checks that a refresh signs nobody out if it replaces a credential
// or the session's ID.
func (v *visitor) checkRefreshSavesCredentials() {
	v.find(v.get("/rotate", "Gopush-Refresh", "1"), "^1$")
	v.find(v.get("/rotate"), "^2$")
	v.get("/new-id", "Gopush-Refresh", "1")
	v.checkUser("43")
}

// checkLivewire checks that an action of Livewire causes a signal, and that a poll does not.
func (v *visitor) checkLivewire() {
	csrf := v.find(v.get("/?form=1"), csrfField)
	call := func(field, method string) {
		v.find(v.send("POST", "/like", url.Values{csrf[0]: {csrf[1]}, field: {method}}, "X-Livewire", "1"), "^ok$")
	}
	const method = "components[0][calls][0][method]"

	before := v.lastSignal()
	call("components[0][snapshot]", "{}")
	call(method, "$refresh")
	v.get("/")
	if v.lastSignal() != before {
		v.t.Error("a poll of Livewire causes a signal")
	}
	call(method, "save")
	v.awaitSignal("an action of Livewire", before)
}

// checkWhatSignals checks that only successful writes cause a signal, and only after their commit.
func (v *visitor) checkWhatSignals() {
	before := v.lastSignal()
	for _, tt := range []struct {
		name string
		send func()
	}{
		{"a redirect to the sign-in page", func() { v.post("/private", "", "navigate") }},
		{"a refused form", func() { v.post("/", "no", "navigate") }},
		{"a form without a CSRF token", func() { v.send("POST", "/", url.Values{"text": {"forged"}}) }},
		{"a heartbeat", func() { v.find(v.post("/heartbeat", "", "cors"), "^ok$") }},
		{"a refresh", func() { v.get("/", "Gopush-Refresh", "1") }},
		{"a page view", func() { v.get("/") }},
	} {
		tt.send()
		// A signal follows its response, so only a later case may notice it.
		if after := v.lastSignal(); after != before {
			v.t.Errorf("%s, or a request before it, causes a signal", tt.name)
			before = after
		}
	}

	v.find(v.post("/like", "", "cors"), "^ok$")
	v.awaitSignal("a script's write", before)
	if state, err := os.ReadFile(filepath.Join(v.dir, "at-commit.json")); err == nil && !strings.Contains(string(state), `"`+before+`"`) {
		v.t.Errorf("the signal precedes the commit: the last signal was %s, but the commit saw %s", before, state)
	}
}

// lastSignal returns the ID of the last message of the app's key, or "" if there is none.
func (v *visitor) lastSignal() string {
	v.t.Helper()
	var state struct{ Last string }
	response := testkit.DoHTTP(v.t, "GET", v.node.AdminURL("/v1/keys/app"), "")
	if err := json.Unmarshal([]byte(response.Body), &state); err != nil {
		v.t.Fatalf("read the state of the app's key: %v", err)
	}
	return state.Last
}

// awaitSignal waits for a signal that follows the one with the given ID.
func (v *visitor) awaitSignal(cause, last string) {
	v.t.Helper()
	if !pollBrowser(func() bool { return v.lastSignal() != last }) {
		v.t.Fatalf("%s causes no signal", cause)
	}
}

// checkHangingNode checks that neither a form nor the page after it waits for the signal.
func (v *visitor) checkHangingNode() {
	csrf := v.find(v.get("/?form=1"), csrfField)
	node := v.hangNode(v.admin)
	defer node.Close()

	// A browser follows a redirect without reading its body. The samples' timeouts are a minute
	// here.
	client := *v.client
	client.Timeout = 30 * time.Second
	response, err := client.PostForm(v.url, url.Values{csrf[0]: {csrf[1]}, "text": {"while the node hangs"}})
	if err != nil {
		v.t.Fatalf("a form waits for a node that hangs: %v", err)
	}
	defer response.Body.Close()
	response, err = client.Get(v.url)
	if err != nil {
		v.t.Fatalf("the page after a form waits for a node that hangs: %v", err)
	}
	defer response.Body.Close()

	node.SetDeadline(time.Now().Add(browserTimeout))
	signal, err := node.Accept()
	if err != nil {
		v.t.Fatalf("the form causes no signal: %v", err)
	}
	signal.Close()
}

// checkPages lets Ada use the app in a browser, while Ben writes comments.
func (a *yourApp) checkPages(b *browser, ben *visitor) {
	a.write("comments.txt", "")
	p := b.browse(a.t, a.url+"/login/42")
	p.expectValue("document.forms.length", "0")

	// The session's first form arrives in a refresh.
	ben.comment("one")
	p.fill("[name=text]", "two")
	p.click("Send")
	p.awaitText("[data-gopush-ignore]", "Saved")
	ben.comment("three")
	p.awaitList("li", "one", "two", "three")
	p.expectValue(`document.querySelector("[data-gopush-ignore]").innerText`, "Saved")
	p.expectValue(yourAppElement+`.hasAttribute("stale")`, "false")

	// The job retries its notification, and pushes a text to a personal key each time.
	ben.get("/job")
	ben.get("/job")
	p.awaitInElement(".gopush-badge", "1")
	for key, want := range map[string]struct {
		text  string
		count int
	}{"inbox:#42": {`"url":"/comments/5"`, 1}, "page:#42": {`"payload":"half"`, 2}} {
		if got := testkit.DoHTTP(a.t, "GET", a.node.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages"), "").Body; strings.Count(strings.ReplaceAll(got, `\/`, "/"), want.text) != want.count {
			a.t.Errorf("the key %s has %s, want %d messages with %s", key, got, want.count, want.text)
		}
	}

	p.fill("[name=text]", "no")
	p.click("Send")
	p.awaitText("form", "Too short")
	ben.comment("four")
	// A page that a POST has rendered may be unable to refresh, and then says so.
	p.await(fmt.Sprintf(`document.body.innerText.includes("four") || %s.matches("[stale=stopped]")`, yourAppElement))
	p.expectValue(`document.forms[0].text.value + ", " + document.forms[0].innerText.includes("Too short")`, "no, true")
	p.expectNoErrors()
}

// The requests of docs/frameworks/other.md refresh a page and fill its bell.
func TestYourAppWithAnyBackend(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		testenv.Program(t, "curl")
		a := startYourApp(t, "", nil)
		run := func(fence string) {
			command := a.command(a.block("docs/frameworks/other.md", fence))
			command.Env = a.backendEnv
			testkit.RunToEnd(t, command)
		}

		p := b.browse(t, a.url+"/login/ada")
		for _, text := range []string{"one", "two"} { // The page may refresh once without a signal.
			a.eval(fmt.Sprintf("db.add_comment(7, author=None, text=%q)", text))
			run("sh signal")
			p.awaitText("#comments", text)
		}
		run("sh notify")
		p.awaitInElement(".gopush-badge", "1")
	})
}
