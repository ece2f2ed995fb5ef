package browser

import (
	"testing"

	"gopush/internal/testkit"
)

// The console of any node shows the clients of all nodes, explains what another node did with a
// message, and gives advice when a node is killed.
func consoleCluster(t *testing.T, b *browser) {
	c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true})
	first, second := c.Members[0], c.Members[1]
	for _, m := range c.Members {
		subscribeWithoutHeartbeats(m.Node, "client-of-"+m.Name)
	}
	first.Push("client-of-n2", `"hello"`, "")

	p := b.openConsoleTab(t, first.AdminURL("/#/connections"))
	for _, m := range c.Members {
		p.await(`[...document.querySelectorAll("tbody tr")].some(r => r.innerText.includes("client-of-` + m.Name + `") && r.cells[4].innerText === "` + m.Name + `")`)
	}
	p.press("/")
	p.insertText("client-of-n2")
	p.press("Enter")
	p.awaitText(".why h2", "Delivered")
	p.awaitText(".steps", "n2); sent at an unrecorded time, acknowledged")

	p.press("/")
	p.insertText("cliend-of-n2")
	p.press("Enter")
	p.awaitText("main", "Did you mean client-of-n2?")
	p.evaluate(`history.back()`)
	p.awaitText(".why h2", "Delivered")

	p.press("1")
	p.awaitText("h1", "Working")
	second.Kill()
	p.awaitText(".problems", "n2 does not answer.")
	p.awaitText(".problems", "Start the node")
	p.awaitText(".nodes", "does not respond")
	p.awaitText(".problems", "The other nodes have taken over its keys")
	p.awaitText("h1", "Working, with 1 thing to look at")
	p.awaitText(".verdict", "Charts without n2")
	p.await(`[...document.querySelectorAll(".nodes tbody strong")].map(e => e.innerText).join() === "n1,n2,n3"`)
	// The key may have no owner yet. The page retries until a node owns the key.
	p.evaluate(`history.back()`)
	p.awaitText(".why", "n2 did not answer")
	p.expectClean(first.AdminURL(""))
}
