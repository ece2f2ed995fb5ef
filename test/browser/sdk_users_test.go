package browser

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// loginOption makes a client fetch its tokens for the user in the page's variable "login".
const loginOption = `token: () => fetchToken("user=" + login)`

// react18Project returns a copy of sdkProject that has React 18.
func react18Project(t *testing.T) string {
	t.Helper()
	const modules = "../clients/react18/node_modules"
	needSDKProject(t)
	testenv.File(t, "React 18", modules)
	dir := t.TempDir()
	runBuildTool(t, exec.Command("sh", "-ec", `
		cp -R "$1"/*.js "$1/package.json" "$2" "$3"
		cd "$1/node_modules"
		cp -R gopush "$3/node_modules"
		ln -s "$PWD/centrifuge" "$PWD/@durable-streams" "$3/node_modules"
		ln -s "$PWD/.bin/esbuild" "$3/node_modules/.bin"`, "sh", sdkProject, modules, dir))
	return dir
}

func TestSDKHooksWorkWithReact18(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		project := react18Project(t)
		checkHooks(t, b, startSDKSiteFrom(t, project))
		checkChangeOfUser(b, startSDKSiteFrom(t, project), "18")
	})
}

func TestSDKHooksNeverShowPreviousUser(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) { checkChangeOfUser(b, startSDKSite(t), "19") })
}

func checkChangeOfUser(b *browser, s *sdkSite, reactVersion string) {
	s.write("PUT", "answer:1", "Hi")
	p := s.open(b.newTab(s.t), "", loginOption, `login = "ada"`)
	expectNextRender := func(script, want string) {
		s.t.Helper()
		p.evaluate("states.page = []; " + script + "; 0")
		p.await("states.page.length > 0")
		p.expectValue("states.page[0]", want)
	}
	p.expectValue("states.page = []; renderAs(undefined)", reactVersion)
	p.awaitState("page", "undefined: loading")
	if count := s.tokenCount.Load(); count != 0 {
		s.t.Errorf("the page has fetched %d tokens before it knew its user", count)
	}
	p.evaluate(`renderAs("ada")`)
	p.awaitState("page", "ada: live 0 0 ada Hi ada")
	s.push("news:1", "a")
	p.awaitState("page", "ada: live 1 1 ada Hi a ada")

	// At first, the app still hands out Ada's token.
	expectNextRender(`renderAs("ben")`, "ben: loading")
	p.await(`gopush.connection.state.error?.code === "token_failed"`)
	p.evaluate(`login = "ben"`)
	p.awaitState("page", "ben: live 1 1 ben Hi ben")
	p.evaluate(`watch("greetings", gopush.feed("room:greetings")); 0`)
	p.awaitState("greetings", "live [ada ben]")
	p.expectValue("greetings.state.messages.map(({sender}) => sender.user).join()", "ada,ben")

	expectNextRender("gopush.signOut()", "ben: unauthorized")
	expectNextRender(`renderAs("ben")`, "ben: unauthorized")
	p.expectValue(`outcome(gopush.publish("room:1", "x"))`, "unauthorized")
	p.evaluate(`renderAs("ben", "again")`)
	p.awaitState("page", "ben: live 1 1 ben Hi ben")
	expectNextRender(`renderAs(null, "again")`, "null: loading")
	p.awaitState("page", "null: unauthorized")
	p.expectNoErrors()
}

// The test replaces the functions with which the browser would contact its real push service.
func TestSDKSignOutEndsOtherTabsAndWebPush(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		service := testkit.StartPushService(t, nil)
		s := startSDKSite(t, service.Flags()...)
		s.push("inbox:#ada", "a")
		script := fmt.Sprintf(`login = "ada"; gopush.setUser(login); ended = 0;
			watch("inbox", gopush.inbox("inbox:#ada")); listen("events", "room:1");
			Notification.requestPermission = async () => "granted";
			PushManager.prototype.subscribe = PushManager.prototype.getSubscription =
				async () => ({...%s, unsubscribe: async () => ++ended})`, service.NewBrowser().JSON())
		first := s.open(b.newTab(t), "", loginOption, script)
		first.evaluate(`(async () => {
			const register = (scope) => navigator.serviceWorker.register("/gopush-worker.js", {scope});
			await register("/unrelated/");
			await gopush.enablePush("inbox:#ada", {serviceWorker: await register("/app/")});
			await gopush.enablePush("inbox:#ada");
		})()`)
		second := s.open(first.newSibling(), "", loginOption, script)
		first.awaitState("inbox", "live [*a] unread=1")
		second.awaitState("inbox", "live [*a] unread=1")

		// The network is down, and the app's own login has ended.
		s.tokenStatus.Store(http.StatusUnauthorized)
		s.network.Hold()
		second.expectValue(`sent = outcome(gopush.publish("room:1", "x")); done = outcome(gopush.signOut()); states.inbox.at(-1)`, "failed unauthorized")
		second.expectValue("Promise.all([sent, done]).then((outcomes) => [...outcomes, ended].join())", "unauthorized,ok,2")
		first.awaitState("inbox", "failed unauthorized")
		s.network.Release()
		testkit.Eventually(t, "both tabs have disconnected", func() bool {
			return !strings.Contains(s.ask("POST", "/api/presence", `{"channel":"room:1"}`), "ada")
		})

		// A change of the user has the same effects.
		s.tokenStatus.Store(0)
		first.evaluate(`gopush.setUser("ada"); gopush.enablePush("inbox:#ada")`)
		second.evaluate(`gopush.setUser("ada"); gopush.setUser(login = "ben")`)
		first.awaitState("inbox", "failed unauthorized")
		second.await("ended === 3")
		first.evaluate(`gopush.setUser(login = "ben")`)
		first.await(`states.events.at(-1).startsWith("live")`)
		second.await(`states.events.at(-1).startsWith("live")`)
		first.expectNoErrors()
	})
}
