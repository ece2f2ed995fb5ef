package browser

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestDjangoRecipe(t *testing.T) {
	const page = "examples/django/README.md"
	forEachBrowser(t, func(t *testing.T, b *browser) {
		testenv.File(t, "the element in the Python package", "../../sdk/python/src/gopush/static/gopush.js")
		s := newPythonShop(t, page)
		s.env = append(s.env, "PYTHONUNBUFFERED=1")
		s.save(page, "python shop/settings.py", "python shop/views.py", "python shop/urls.py",
			"html shop/templates/home.html", "html shop/templates/registration/login.html")
		s.startNode(page)
		app := testkit.StartProcess(t, s.command("exec 2>&1\n"+s.block(page, "sh backend")))
		// The app prints its migrations first, which take long on a busy machine.
		app.AwaitSubstring("Running migrations")
		app.AwaitSubstring("Starting development server")
		p := b.browse(t, s.url)
		signIn := func(user string) {
			p.fill("[name=username]", user)
			p.fill("[name=password]", "tea")
			p.click("Sign in")
			p.awaitText("h1", user)
		}

		signIn("ada")
		other := p.newSibling()
		other.navigate(s.url)
		p.click("Place an order")
		p.awaitInElement(".gopush-badge", "1")
		other.clickInElement(".gopush-bell")
		other.awaitInElement(".gopush-title, .gopush-buttons a", "Thank you for your order", "View order")

		p.click("Sign out")
		other.evaluate(element + `.setAttribute("inline", "")`)
		other.awaitSignedOutElement()
		signIn("ben")
		p.clickInElement(".gopush-bell")
		p.awaitInElement(".gopush-empty", "No notifications yet")
		p.expectNoErrors()
	})
}
