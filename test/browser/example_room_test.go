package browser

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

// buildRoom returns the path of the example's program.
func buildRoom(t *testing.T) string {
	t.Helper()
	needSDKProject(t) // The example embeds the SDK.
	program := filepath.Join(t.TempDir(), "room")
	testkit.RunToEnd(t, exec.Command("go", "build", "-o", program, "../../examples/room"))
	return program
}

// startRoom starts the example's command, and waits until it listens on addr.
func startRoom(t *testing.T, cmd *exec.Cmd, addr string, variables ...string) {
	t.Helper()
	_, port, _ := net.SplitHostPort(addr)
	cmd.Env = append(append(os.Environ(), "PORT="+port, "TMPDIR="+t.TempDir(), "EXAMPLE_GOPUSH="+testkit.BinaryPath()), variables...)
	testkit.SetProcessGroup(cmd)
	testkit.StartProcess(t, cmd).AwaitSubstring("The auction is at http://" + addr)
}

// enterRoom opens the auction, signs in unless user is "", and waits for the price.
func (b *browser) enterRoom(t *testing.T, url, user string) *tab {
	t.Helper()
	p := b.browse(t, url)
	p.awaitText("#price", "€")
	if user != "" {
		p.click(user)
		p.awaitList("#user", user)
	}
	return p
}

func (p *tab) commentInRoom(text string) {
	p.t.Helper()
	p.fill("#text", text)
	p.click("Send")
}

func TestRoomExample(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		addr := testenv.FreeAddress(t)
		startRoom(t, exec.Command(buildRoom(t)), addr, "CROWD=250")
		url := "http://" + addr

		ada, ben := b.enterRoom(t, url, ""), b.enterRoom(t, url, "Ben")
		ada.awaitList("#viewers", "2 watching")
		checkRoomVisitor(ada, ben)
		checkRoomModeration(ada, ben)
		checkRoomBids(ada, ben, url)
		checkRoomCrowd(ada, ben, url)
		ada.expectNoErrors()
		ben.expectNoErrors()
	})
}

// A visitor reads everything, writes nothing, and signs in without a reload.
func checkRoomVisitor(visitor, ben *tab) {
	ben.commentInRoom("<b>Hello</b>")
	visitor.awaitList("#comments li", "Ben <b>Hello</b>")
	visitor.click("Bid €130")
	visitor.awaitText("#bid-result", "Sign in first.")
	visitor.commentInRoom("Hello, Ben")
	visitor.awaitText("#outbox", "Sign in to comment.")

	visitor.click("Ada")
	visitor.click("Edit")
	visitor.click("Send")
	for _, p := range []*tab{visitor, ben} {
		p.awaitList("#comments li", "Ben <b>Hello</b>", "Ada Hello, Ben")
	}
}

func checkRoomModeration(ada, ben *tab) {
	ben.commentInRoom("Cheaper at https://shop.example")
	ben.awaitText("#outbox", "Links are not allowed.")
	ben.click("Edit")
	ben.awaitField("#text", "Cheaper at https://shop.example")
	ben.commentInRoom("Sorry")
	ada.awaitList("#comments li", "Ben <b>Hello</b>", "Ada Hello, Ben", "Ben Sorry")

	// Nobody but the node can call the hook.
	ben.expectValue(`fetch("/hooks/publish", { method: "POST", body: '{"user":"Ada","channel":"comments:1","data":"Hi"}' }).then((r) => r.status)`, "401")
}

func checkRoomBids(ada, ben *tab, url string) {
	ada.click("Bid €130")
	ben.awaitList("#price, #leader", "€130", "Ada is leading.")
	for _, refused := range []struct{ user, amount, status string }{
		{"Ben", "130", "409"}, {"Ada", "140", "409"}, {"Ben", "9999", "409"}, {"Ben", "1e3", "400"}, {"Eve", "140", "401"},
	} {
		ben.expectValue(postBid(refused.user, refused.amount), refused.status)
	}

	// Ada's page is closed while she is outbid.
	ada.navigate("about:blank")
	ben.click("Bid €180")
	ben.awaitList("#bids li", "Ben €180", "Ada €130")
	ada.navigate(url)
	ada.awaitText("#outbid:not([hidden])", "Ben has outbid you with €180.")
	ada.click("Dismiss")
	ada.await(`document.querySelector("#outbid").hidden`)
	ben.expectValue(`document.querySelector("#outbid").hidden`, "true")
}

// postBid returns a script that bids for a user, and whose value is the response's status.
func postBid(user, amount string) string {
	return `fetch("/bids?amount=` + amount + `", { method: "POST", headers: { Authorization: "` + user + `" } }).then((r) => r.status)`
}

func checkRoomCrowd(ada, ben *tab, url string) {
	const listsAreFull = `document.querySelectorAll("#comments li").length === 20 && document.querySelectorAll("#bids li").length === 5`

	ada.click("Bid €190")
	ben.awaitText("#outbid:not([hidden])", "Ada has outbid you with €190.")
	ada.resize(960, 648)
	ada.click("Add a crowd")
	ada.awaitList("#viewers", "252 watching")
	ada.await(listsAreFull)
	ada.awaitText("#outbid:not([hidden])", "Guest")
	ada.saveScreenshot("examples/room/screenshot.png")

	ada.click("Remove the crowd")
	ada.awaitList("#viewers", "2 watching")
	ben.commentInRoom(strings.Repeat("Sold", 50))
	ada.awaitText("#comments li:last-child", "Ben Sold")

	// A late joiner on a phone begins with the last comments and bids.
	late := ada.b.enterRoom(ada.t, url, "")
	late.resize(360, 740)
	late.await(listsAreFull)
	late.awaitText("#comments li:last-child", "Ben Sold")
	late.expectValue(`document.documentElement.scrollWidth <= innerWidth`, "true")
}
