package apps

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// backendCommand returns a command that has the variables of backend.env for n.
func (n phoneNode) backendCommand(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "GOPUSH_URL="+n.AdminURL(""), "GOPUSH_API_KEY="+initAPIKey)
	testkit.SetProcessGroup(cmd)
	return cmd
}

func (n phoneNode) runRecipe(page string, fences ...string) {
	n.T.Helper()
	for _, fence := range fences {
		testkit.RunToEnd(n.T, n.backendCommand("sh", "-ec", testkit.DocsBlock(n.T, page, fence)))
	}
}

func TestRecipeForAnnouncements(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	n := startInboxNode(t)
	old := n.PushID("news:all", `"old"`, "")
	ada, ben, stranger := n.newPhone("ios", "ada"), n.newPhone("android", "ben", "news:all"), n.newPhone("ios", "cat")
	n.runRecipe("docs/recipes/announcements.md", "sh enrol", "sh announce")
	n.expect(ada, "Dark mode is here.")
	n.expect(ben, "Dark mode is here.")
	n.expect(stranger)
	n.send("GET", n.PublicURL("/v1/ack/news:all?token="+signUserJWT(t, "ada")), "", 200, `"unread":1`)
	n.awaitStory("ada", "accepted it")
	n.admin("GET", "/v1/why?key=news:all&user=cat&id="+old, "", "not enrolled")
}

func TestRecipeForPreferences(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	const page = "docs/features/inbox.md"
	n := startInboxNode(t)
	phone := n.newPhone("ios", "ada")
	n.runRecipe(page, "sh mute", "sh push")
	n.expect(phone, "Your order has shipped.")
	n.awaitStory("ada", "no phone was notified, because the user had muted the key")
}

func TestRecipeForADigest(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "node")
	const page = "examples/digest/README.md"
	modules, _ := filepath.Abs("../clients/tutorial/node_modules")
	testenv.File(t, "the JavaScript package", modules)
	dir := t.TempDir()
	if err := os.Symlink(modules, filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
	adapt := strings.NewReplacer("3001", port, "1800", "3", "webhook-secret", filepath.Join(dir, "webhook-secret"))
	block := func(fence string) string { return adapt.Replace(testkit.DocsBlock(t, page, fence)) }
	testkit.RunToEnd(t, exec.Command("sh", "-ec", block("sh secret")))
	n := phoneNode{Node: testkit.StartNode(t, initFlags(t, block("toml gopush.toml"), "")...)}
	program := filepath.Join(dir, "digest.mjs")
	testkit.WriteFile(t, program, []byte(block("js digest.mjs")))
	backend := testkit.StartProcess(t, n.backendCommand("node", program))
	backend.AwaitSubstring("Waiting for wake-ups")

	n.admin("POST", "/v1/keys/inbox:likes%23ada/inbox?user=ada", `{"mute":true}`, "")
	n.Push("inbox:likes%23ada", `{"text":"muted"}`, "")
	n.Push("inbox:%23ada", `{"text":"read"}`, "?wake_after=0")
	n.enrol("ada", "inbox:#ada")
	n.admin("POST", "/v1/push", `{"messages":[{"key":"inbox:#ada","payload":{"text":"order"}},{"key":"inbox:acme:comments#ada","payload":{"text":"comment"}}]}`, "")
	backend.AwaitSubstring("Mail to ada: order | comment (evt_")

	// Both messages are still unread, but later e-mails do not repeat them. The tutorial's like has
	// only a title.
	n.admin("POST", "/v1/keys/inbox:likes%23ada/inbox?user=ada", `{"mute":false}`, "")
	n.Push("inbox:likes%23ada", `{"title":"Cleo likes your review"}`, "")
	backend.AwaitSubstring("Mail to ada: Cleo likes your review (evt_")
}
