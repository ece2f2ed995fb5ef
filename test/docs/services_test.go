package docs

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The steps of docs/operate/security.md give a service its own API key, and then replace its secret.
func TestDocsServices(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	testenv.Program(t, "openssl")
	block := func(fence string) string { return testkit.DocsBlock(t, "docs/operate/security.md", fence) }
	m := newSandbox(t)
	m.run("gopush init")
	testkit.StartProcess(t, m.command("sh", "-c", "echo $$ >pid && exec gopush serve --min-free-bytes 0 --config gopush.toml")).Await("Try in another terminal:")
	// reloadAfter runs a step, reloads the node, and returns the secret that the step has created.
	reloadAfter := func(step string) string {
		return m.run(step + `gopush reload "$(cat pid)" && printf %s "$BILLING_SECRET$NEW_SECRET"`)
	}
	expect := func(secret, want string) {
		t.Helper()
		if got := m.run("alias curl='curl -sS'\nBILLING_SECRET=" + secret + "\n" + block("sh try-service")); !isAnswer(got, want) {
			t.Errorf("the pushes printed\n%s\nwant\n%s", got, want)
		}
	}
	const isLimited = `{"id":…,"stored":true,"subscribers":0}{"error":{"code":"api_key_rights",…}}`

	m.run("cat >>gopush.toml <<'END'\n" + block("toml count-service") + "END")
	first := reloadAfter(block("sh add-service"))
	expect(first, isLimited)

	second := reloadAfter(block("sh replace-secret"))
	expect(first, strings.Repeat(`{"error":{"code":"api_key_wrong",…}}`, 2))
	expect(second, isLimited)

	successor := reloadAfter(strings.Replace(block("sh replace-secret"), "NAME=billing", "NAME=backend", 1))
	if got := m.run(". ./backend.env && OLD_SECRET=$GOPUSH_API_KEY\n" + block("sh check-secret")); !strings.Contains(got, "api_key_wrong") {
		t.Errorf("the shared secret gets %s after its replacement, want api_key_wrong", got)
	}

	metrics := m.run(`curl -sS -H "X-API-Key: ` + successor + `" http://127.0.0.1:6971/metrics`)
	for series, want := range map[string]float64{`gopush_api_key_requests_total{name="billing"}`: 4, `gopush_namespace_pushes_total{prefix="billing:"}`: 2} {
		if got := testkit.SeriesValue(t, series, metrics); got != want {
			t.Errorf("%s is %v, want %v", series, got, want)
		}
	}
}
