package browser

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// startBoard starts the example, and returns its process and its address. Its node keeps its files
// in the folder temp, and listens on the address public.
func startBoard(t *testing.T, temp, public string, flags ...string) (*exec.Cmd, string) {
	t.Helper()
	needSDKProject(t) // The node then has the bell.
	program, addr := filepath.Join(t.TempDir(), "board"), testenv.FreeAddress(t)
	testkit.RunToEnd(t, exec.Command("go", "build", "-o", program, "../../examples/board"))
	_, port, _ := net.SplitHostPort(addr)
	// Both users must act before an export ends, which takes a while in a busy browser.
	cmd := exec.Command(program, append([]string{"-export", "90s"}, flags...)...)
	cmd.Env = append(os.Environ(), "PORT="+port, "TMPDIR="+temp, "EXAMPLE_GOPUSH="+testkit.BinaryPath(),
		"GOPUSH_PUBLIC="+public, "GOPUSH_ADMIN="+testenv.FreeAddress(t))
	testkit.SetProcessGroup(cmd)
	testkit.StartProcess(t, cmd).AwaitSubstring("The board is at http://" + addr)
	return cmd, addr
}

func TestBoardExample(t *testing.T) {
	forEachBrowser(t, func(t *testing.T, b *browser) {
		temp, public := t.TempDir(), testenv.FreeAddress(t)
		cmd, addr := startBoard(t, temp, public)

		// Both users share a browser, as the example suggests.
		ada := b.browse(t, "http://"+addr)
		ada.signInToBoard("Ada")
		ben := ada.newSibling()
		ben.navigate(ada.evaluate(`document.querySelector(".hint a").href`))
		ben.signInToBoard("Ben")

		checkBoardComments(ada, ben)
		checkBoardRecovery(ada, ben)
		checkBoardExport(ada, ben)
		ada.expectNoErrors()

		ada.must(cmd.Process.Signal(os.Interrupt))
		ada.must(cmd.Wait())
		if left, _ := os.ReadDir(temp); len(left) > 0 || testkit.AcceptsConnections(public) {
			t.Errorf("after an interrupt, the node still runs, or these files are left: %v", left)
		}
	})
}

// submit clicks on a button, and waits until the next page has loaded.
func (p *tab) submit(button string) {
	p.t.Helper()
	p.evaluate("window.isSubmitted = true")
	p.click(button)
	p.await(`!window.isSubmitted && document.readyState === "complete"`)
}

// signInToBoard signs in with the keyboard, and waits for the element.
func (p *tab) signInToBoard(user string) {
	p.t.Helper()
	p.pressOn("[value=" + user + "]")
	p.await(`document.querySelector("#board").refresh`)
}

func (p *tab) commentOnBoard(text string) {
	p.t.Helper()
	p.fill("[name=text]", text)
	p.click("Send")
	p.awaitList("#comments li:first-child p", text)
	p.awaitField("[name=text]", "")
}

func checkBoardComments(ada, ben *tab) {
	ben.commentOnBoard("<b>Oops</b>")
	ada.awaitList("#comments li p", "<b>Oops</b>")
	ada.awaitList("#comments li button")

	ada.evaluate(`fetch("/comments/1/delete?user=Ada", { method: "POST" })`)
	ben.click("Cheer")
	ben.awaitList("#count, #cheers", "1", "1")
	ben.click("Delete")
	ada.awaitList("#count, #cheers", "0", "1")

	ben.commentOnBoard("The release notes are ready for a last look.")
	ada.commentOnBoard("They read well. Shall we ship after lunch?")
	ben.awaitList("#count", "2")
}

func checkBoardRecovery(ada, ben *tab) {
	ada.fill("[name=text]", "Half a thought")
	ben.click("Stop the node")
	ben.awaitText("#node", "The node is stopped")
	ben.commentOnBoard("Yes! I wrote this while the node was down.")
	ben.click("Cheer")
	ben.awaitList("#cheers", "2")
	ada.await(`document.querySelector("#board[stale=offline]")`)
	ada.awaitList("#count, #cheers", "2", "1")

	ben.click("Start the node")
	ada.awaitList("#count, #cheers", "3", "2")
	ada.await(`document.querySelector("#board:not([stale])")`)
	ada.expectValue(`document.querySelector("[name=text]").value`, "Half a thought")
}

func checkBoardExport(ada, ben *tab) {
	const percent = `document.querySelector("progress").value`

	ada.click("Start an export")
	ben.awaitText("#export", "Export by Ada")
	ben.await(percent + " > " + ben.evaluate(percent))
	ben.awaitList("#export button")
	ada.click("Cancel")
	ben.awaitList("#export h2, #progress span", "Export", "0 %")

	ada.awaitList("#export h2", "Export")
	ada.pressOn("#export button")
	ada.awaitText("#export", "Export by Ada")
	ada.resize(960, 478)
	ada.fill("[name=text]", "It arrived without a reload, and")
	ada.press(" ") // The bell marks notifications as read only for an active user.
	ada.awaitInElement(".gopush-badge")
	ada.await(percent + " > 60")
	ada.saveScreenshot("examples/board/screenshot.png")

	// The bell counts the export, but not the comments that Ada has seen.
	ada.awaitText("#export", "Download the comments")
	ada.awaitInElement(".gopush-badge", "1")
}

func TestBoardExampleKeepsTypedText(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		_, addr := startBoard(t, t.TempDir(), testenv.FreeAddress(t))
		network := testkit.NewFaultProxy(t, addr)
		p := b.browse(t, "http://"+network.Addr())
		p.resize(360, 300)
		p.signInToBoard("Ada")
		p.expectValue(`document.querySelector("[data-import]")?.src`, "http://"+network.Addr()+"/static/live-recorder.js")

		p.commentOnBoard("Oops")
		p.fill("[name=text]", "Half a thought")
		p.click("Cheer")
		p.awaitList("#cheers", "1")
		p.expectValue("scrollY > 0", "true")
		p.click("Delete")
		p.awaitList("#count", "0")
		p.awaitField("[name=text]", "Half a thought")

		// The user clicks twice, and writes on while the response is on its way.
		// The button Send may be where Delete was. The mouse moves there twice, so that the click
		// counts as aimed.
		network.Hold()
		p.moveTo("Send")
		p.spotOf(`document.querySelector("#comments .primary")`).doubleClick()
		p.awaitField("[name=text]", "")
		p.fill("[name=text]", "Half a thought more")
		network.Release()
		p.awaitList("#comments li p", "Half a thought")
		p.awaitField("[name=text]", "Half a thought more")

		// The user sends the next comment before the response to the last one.
		network.Hold()
		p.press("Enter")
		p.insertText("Another")
		p.press("Enter")
		network.Release()
		p.await(`[...document.querySelectorAll("#comments li p")].map((e) => e.textContent).sort().join() ===
			"Another,Half a thought,Half a thought more"`)
		p.awaitField("[name=text]", "")
		p.expectValue("document.activeElement.name", "text")
		p.expectSecondClickIgnored("#counter button")

		network.Cut()
		p.fill("[name=text]", "Offline")
		p.press("Enter")
		p.await(`!document.querySelector("#problem").hidden`)
		network.Release()
		p.awaitField("[name=text]", "Offline")
		p.press("Enter")
		p.awaitList("#count", "4")
		p.await(`document.querySelector("#problem").hidden`)

		p.evaluate(`fetch("/session", { method: "POST" })`)
		p.fill("[name=text]", "Signed out")
		p.press("Enter")
		p.await(`!document.querySelector("#problem").hidden`)
		p.awaitField("[name=text]", "Signed out")
		p.navigate("http://" + network.Addr() + "/export.txt")
		p.submit("Sign in")
		p.awaitText("#sign-in", "Choose a user")
	})
}

func TestBoardExampleCountsTheCheersOfAUserWhoKeepsClicking(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		_, addr := startBoard(t, t.TempDir(), testenv.FreeAddress(t))
		p := b.browse(t, "http://"+addr)
		p.signInToBoard("Ada")
		p.moveTo("Cheer")
		cheer := p.spotOf(`document.querySelector("#counter button")`)
		cheer.doubleClick()
		for range 3 {
			cheer.click(3)
		}
		p.awaitList("#cheers", "4")
	})
}

func TestBoardExampleActsOnlyAsTheUserInItsHeader(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		_, addr := startBoard(t, t.TempDir(), testenv.FreeAddress(t))
		first := b.browse(t, "http://"+addr)
		first.signInToBoard("Ada")
		first.commentOnBoard("From Ada")

		second := first.newSibling()
		second.navigate("http://" + addr)
		second.submit("Sign out")
		second.signInToBoard("Ben")

		first.fill("[name=text]", "Also from Ada")
		for _, button := range []string{"Send", "Start an export", "Cheer", "Delete"} {
			first.click(button)
			first.awaitText("#problem:not([hidden])", "sign in as Ada again")
		}
		first.awaitField("[name=text]", "Also from Ada")

		second.commentOnBoard("From Ben")
		second.awaitList("#comments li strong, #cheers, #export h2", "Ben", "Ada", "0", "Export")
	})
}

// startSlowBoard starts the example behind a slow link, and returns the URL of its page.
func startSlowBoard(t *testing.T, flags ...string) string {
	public := testenv.FreeAddress(t)
	_, addr := startBoard(t, t.TempDir(), public, flags...)
	return newExampleNetwork(t, "http://"+addr, `"url":"http://`+public+`"`).slowDown()
}

func TestBoardExampleResumesAfterASignIn(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		url := startSlowBoard(t)
		first := b.browse(t, url)
		first.signInToBoard("Ada")
		second := first.newSibling()
		second.navigate(url)

		// The text is either sent, or stays in its field.
		for _, c := range []struct{ button, counts, field string }{{"Send", "1|0", ""}, {"Cheer", "1|1", "Still me"}} {
			second.submit("Sign out")
			first.fill("[name=text]", "Still me")
			first.click(c.button)
			first.await(`document.querySelector("#board[stale=stopped]") && !document.querySelector("#problem").hidden`)
			second.signInToBoard("Ada")

			first.click(c.button)
			first.awaitList("#count, #cheers", c.counts)
			first.await(`document.querySelector("#board:not([stale])").refresh`)
			first.awaitField("[name=text]", c.field)
		}
		second.commentOnBoard("Are you there?")
		first.awaitList("#count, #cheers", "2", "1")
		first.awaitField("[name=text]", "Still me")
	})
}

func TestBoardExampleCancelsOnlyTheExportThatItShows(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		p := b.browse(t, startSlowBoard(t, "-export", "15s"))
		p.signInToBoard("Ada")
		p.focusPage()
		p.pressOn("#export button")
		cancel := p.await(`document.querySelector("#export [action*=cancel]").action`)
		p.evaluate(`document.querySelector("#export button").focus()`)
		cancelAndRead := `fetch(` + quoteJS(cancel) + `, { method: "POST" }).then((response) => response.text())`

		p.awaitText("#export", "Download the comments")
		p.expectFocusInside("#export")
		p.expectValue(cancelAndRead+`.then((page) => page.includes("Download the comments"))`, "true")

		p.pressOn("#export button")
		p.awaitList("#export button", "Cancel")
		p.expectValue(cancelAndRead+`.then((page) => page.includes("Export by Ada"))`, "true")

		p.commentOnBoard("Oops")
		p.focusPage()
		p.pressOn("#comments li button")
		p.awaitList("#count", "0")
		p.expectFocusInside("#comments")
	})
}

func TestBoardExampleNotifiesOfTheCommentsThatExist(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		_, addr := startBoard(t, t.TempDir(), testenv.FreeAddress(t))
		ada := b.browse(t, "http://"+addr)
		ada.signInToBoard("Ada")
		ada.evaluate(`(async () => {
			const post = (path, text) => fetch(path, { method: "POST", body: new URLSearchParams({ text, user: "Ada" }) });
			await post("/comments", "1");
			await post("/node/stop");
			for (const text of "234567") await post("/comments", text);
			await post("/comments/3/delete");
			await post("/node/start");
			await post("/comments/1/delete");
			await post("/comments", "8");
		})()`)

		ben := b.browse(t, "http://"+addr)
		ben.signInToBoard("Ben")
		ben.await(`(window.inbox = ` + element + `.client.inbox("inbox:#Ben")).watch(() => {})`)
		t.Run("in order", func(t *testing.T) {
			ben.on(t).await(`inbox.state.messages.map(({ data }) => data.body).join("") === "876542"`)
		})
		// Signing in shows that the user is there, even without a further move.
		t.Run("without a badge", func(t *testing.T) {
			ben.on(t).await(`inbox.state.messages.length > 0 && inbox.state.unread === 0`)
		})
	})
}

// on returns the same page for a subtest.
func (p *tab) on(t *testing.T) *tab { return &tab{t: t, b: p.b, context: p.context} }
