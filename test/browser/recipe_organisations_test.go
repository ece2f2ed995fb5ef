package browser

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// replaceInFile replaces a text in a file of the app.
func (s *shop) replaceInFile(name, old, text string) {
	s.t.Helper()
	testkit.WriteFile(s.t, filepath.Join(s.dir, name), []byte(strings.ReplaceAll(s.read(name), old, text)))
}

// startNodeWithPhones starts a node that wakes users after a second, and gives each user a phone.
func (s *shop) startNodeWithPhones(users ...string) *testkit.PhoneServices {
	s.t.Helper()
	phones := testkit.StartPhoneServices(s.t)
	s.replaceInFile("gopush.toml", `"30s"`, `"1s"`)
	cmd := s.command(`exec "$SHOP_BINARY" serve --config gopush.toml --webpush.timeout 5m --hooks.timeout 30s "$@"`)
	cmd.Args = slices.Concat(cmd.Args, []string{"sh"}, phones.Flags(`"badge":true`))
	testkit.StartProcess(s.t, cmd).Await("Try in another terminal:")
	for _, user := range users {
		body := fmt.Sprintf(`{"app":"ios","token":%q}`, testkit.PhoneToken("ios", user))
		if got := testkit.DoHTTP(s.t, "POST", s.node.AdminURL("/v1/users/"+user+"/phones"), body); got.Status != http.StatusOK {
			s.t.Fatalf("registering a phone gives %d %s", got.Status, got.Body)
		}
	}
	return phones
}

// awaitPhone waits until the phone of user has got exactly the given sorted texts. It returns the
// latest badge.
func (s *shop) awaitPhone(phones *testkit.PhoneServices, user string, want ...string) (badge int) {
	s.t.Helper()
	var got []string
	if !pollBrowser(func() bool {
		got = nil
		for _, sent := range phones.For(testkit.PhoneToken("ios", user)) {
			if text := sent.Title + sent.Body; text != "" {
				got = append(got, sent.Body)
			}
			if sent.Badge != nil {
				badge = *sent.Badge
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}) {
		s.t.Fatalf("the phone of %s has got %q, want %q", user, got, want)
	}
	return badge
}

// awaitBadges waits until the bells of the page have the given badges, which commas separate.
func (p *tab) awaitBadges(want string) {
	p.t.Helper()
	p.await(`[...document.querySelectorAll("gopush-inbox")].map((e) => e.shadowRoot.querySelector(".gopush-badge")?.textContent || 0).join() === ` + quoteJS(want))
}

func TestOrganisationsRecipe(t *testing.T) {
	const page = "docs/recipes/announcements.md"
	const budget, draft, closed = "Approve the budget.", "Review the draft.", "We are closed on Friday."
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		s.save(page, "toml gopush.toml", "js organisations.mjs", "html public/organisations.html")
		_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
		s.replaceInFile("gopush.toml", "3001", port)
		s.replaceInFile("organisations.mjs", "3001", port)
		phones := s.startNodeWithPhones("ada", "ben")
		s.startBackend(page)
		join := func(p *tab, orgs ...string) {
			p.navigate(s.url + "/organisations.html")
			for i, org := range orgs {
				p.click("Join " + org)
				p.awaitList("h2", orgs[:i+1]...)
			}
		}
		expectAccessToAcme := func(p *tab, status int) {
			t.Helper()
			token := p.evaluate(`fetch("/token").then((response) => response.json()).then(({token}) => token)`)
			s.expectSubscribeStatus("org:acme", token, status)
			if got := testkit.DoHTTP(t, "GET", s.node.PublicURL("/v1/inbox/org:acme?token="+token), ""); got.Status != status {
				t.Errorf("listing the announcements gives %d %s, want %d", got.Status, got.Body, status)
			}
		}

		ada, ben := s.signIn(b, "ada"), s.signIn(b, "ben")
		join(ada, "acme", "globex")
		join(ben, "globex")
		s.run(page, "sh push")
		ada.awaitBadges("2,1")
		if badge := s.awaitPhone(phones, "ada", budget, draft, closed); badge != 2 {
			t.Errorf("the phone has the badge %d, want 2", badge)
		}
		expectAccessToAcme(ada, http.StatusOK)
		expectAccessToAcme(ben, http.StatusForbidden)

		// Ada leaves in another tab, so her first page still has Acme's bell.
		s.node.Push("inbox:org:acme:reminders%23ada", "1", "?delay=3600&schedule=later")
		other := ada.newSibling()
		other.navigate(s.url + "/organisations.html")
		other.awaitList("h2", "acme", "globex")
		other.click("Leave")
		other.awaitList("h2", "globex")
		ada.awaitBadges("0,1")
		ada.clickInElement(".gopush-bell")
		ada.await(shadow + `.querySelector(".gopush-panel") !== null`)
		ada.awaitInElement(".gopush-title")
		expectAccessToAcme(ada, http.StatusForbidden)
		if got := testkit.DoHTTP(t, "GET", s.node.AdminURL("/v1/keys/inbox:org:acme:reminders%23ada/scheduled"), ""); !strings.Contains(got.Body, "[]") {
			t.Errorf("Ada's reminders at Acme are %s, want none", got.Body)
		}

		ben.click("Join acme")
		ben.awaitList("h2", "globex", "acme")
		s.pushText("org:acme", "for acme")
		s.awaitPhone(phones, "ben", "for acme")
		s.pushText("org:globex", "for globex")
		s.awaitPhone(phones, "ada", budget, draft, closed, "for globex")
		ada.awaitBadges("0,2")
	})
}

func TestImportRecipe(t *testing.T) {
	const page = "docs/recipes/import.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		s := newShop(t)
		modules := t.TempDir()
		for name, project := range map[string]string{"pg": "tutorial", "redis": "node"} {
			path, _ := filepath.Abs(filepath.Join("../clients", project, "node_modules", name))
			testenv.File(t, "the package "+name, path)
			if err := os.Symlink(path, filepath.Join(modules, name)); err != nil {
				t.Fatal(err)
			}
		}
		db := server.SharedPostgres(t).NewDatabase()
		db.Exec(s.block(page, "sql schema"))
		date := time.Now().UTC().AddDate(0, 0, -30).Format("2006-01-02T15:04:05.000Z")
		const insert = "INSERT INTO notifications (user_id, title, created_at, is_read) "
		db.Exec(insert + fmt.Sprintf(`VALUES ('ada', 'unread', '%[1]s', false), ('ada', 'read', '%[1]s', true),
			('ada', 'expired', now() - interval '91 days', false)`, date))
		db.Exec(insert + `SELECT 'ada#2', 'other', now() - n * interval '1 hour', n > 3 FROM generate_series(1, 110) n`)
		s.env = append(s.env, "DATABASE_URL="+db.URL(), "SHOP_MODULES="+modules)
		s.save(page, "js import.mjs", "html public/imported.html")
		phones := s.startNodeWithPhones("ada")
		s.startBackend(tutorialPage)
		s.pushText("inbox:#ada", "new")

		// The second run finds one more row, as it would after an interruption.
		s.run(page, "sh import")
		db.Exec(insert + `VALUES ('ada', 'resumed', now() - interval '1 day', false)`)
		_, script, _ := strings.Cut(s.block(page, "sh import"), "\n")
		testkit.RunToEnd(t, s.command(script))
		db.Exec(insert + `VALUES ('eve', 'refused', now() + interval '1 year', false)`)
		if out, err := s.command(script).CombinedOutput(); err == nil || !strings.Contains(string(out), "Cannot import user eve: row 115: ") {
			t.Errorf("the script ends with %v, and does not name the refused row:\n%s", err, out)
		}
		s.pushText("inbox:#ada", "newest")
		s.awaitPhone(phones, "ada", "new", "newest")

		ada := s.signIn(b, "ada")
		ada.navigate(s.url + "/imported.html")
		ada.clickInElement(".gopush-bell")
		ada.awaitInElement(".gopush-title", "newest", "new", "resumed", "read", "unread")
		ada.awaitInElement("li:not([data-unread]) .gopush-title", "read")
		ada.expectValue(shadow+`.querySelector("li:last-child time").dateTime`, date)
		if got := testkit.DoHTTP(t, "GET", s.node.AdminURL("/v1/keys/inbox:old%23ada%232/inbox?user=ada%232&limit=0"), ""); !strings.Contains(got.Body, `"unread":3,`) {
			t.Errorf("the counts of the other user are %s, want 3 unread messages", got.Body)
		}
	})
}
