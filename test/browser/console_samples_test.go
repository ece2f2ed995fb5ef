package browser

import (
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// codeSample returns the code sample for a language as the "Try it" screen shows it.
func (p *tab) codeSample(panel, language string) string {
	p.t.Helper()
	section := `document.querySelector("section[aria-label='` + panel + `']")`
	p.evaluate(fmt.Sprintf(`[...%s.querySelectorAll(".seg button")].find(b => b.textContent === %s).click()`, section, quoteJS(language)))
	return p.evaluate(section + `.querySelector("pre").textContent`)
}

// newSampleProject returns a folder with the package that the samples for JavaScript import.
func newSampleProject(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	testenv.File(t, "the compiled JavaScript package", "../../sdk/js/dist")
	testkit.RunToEnd(t, exec.Command("sh", "-ec", `mkdir "$1"
		ln -s "$PWD/../../sdk/js" "$1/gopush"`, "sh", filepath.Join(dir, "node_modules")))
	return dir
}

// The code samples of "Try it" run as shown, even if the key and the payload need quoting.
func consoleSamples(t *testing.T, b *browser) {
	node := testenv.Program(t, "node")
	project := newSampleProject(t)
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/#/try"))
	p.awaitText(".inbox", "Listening")
	const key, text = `it's "a" $HOME/%41 key`, `it's $HOME \ "x"`
	p.click("Stop")
	p.fill("#key", key)
	p.fill("#payload", `{"text":`+quoteJS(text)+`}`)
	p.click("Listen")
	p.awaitText(".inbox", "Listening")

	dir, here := t.TempDir(), testkit.Terminal{T: t}
	// Build within this module. TestGoPackageFromAGitHost covers a separate module.
	build := func(name, code string) string {
		program := filepath.Join(dir, name)
		testkit.WriteFile(t, program+".go", []byte(code))
		here.Run("go", "build", "-o", program, program+".go")
		return program
	}

	listen := map[string]string{}
	for _, language := range []string{"curl", "Go", "Browser"} {
		listen[language] = p.codeSample("Other clients", language)
	}
	var apps []*testkit.Process
	run := func(dir, program string, args ...string) {
		cmd := exec.Command(program, args...)
		cmd.Dir = dir
		testkit.SetProcessGroup(cmd)
		apps = append(apps, testkit.StartProcess(t, cmd))
	}
	run("", "sh", "-c", listen["curl"])
	run("", build("listen", listen["Go"]))
	run(project, node, "--input-type=module", "-e", listen["Browser"])
	all := fmt.Sprintf(`"subscribers":%d`, 1+len(apps))
	testkit.Eventually(t, "the page and the apps listen", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)), "").Body, all)
	})

	for i, language := range []string{"curl", "Python", "redis-cli", "Go"} {
		code := p.codeSample("Push from your backend", language)
		switch language {
		case "Python":
			here.Run(testenv.Program(t, "python3"), "-c", code)
		case "Go":
			here.Run(build("push", code))
		default:
			testenv.Program(t, language)
			here.Run("sh", "-c", code)
		}
		p.await(fmt.Sprintf(`document.querySelectorAll(".inbox .text").length === %d && JSON.parse(document.querySelector(".inbox .text").textContent).text === %s`, i+1, quoteJS(text)))
	}
	for _, app := range apps {
		app.AwaitSubstring(`$HOME`)
	}
}

// The code samples for phones have their imports, the node's address and the client's own handler.
func consolePhoneSamples(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	p := b.openConsoleTab(t, n.AdminURL("/#/try?key=user-17"))
	for language, handler := range map[string]string{
		"Flutter": "client.publication.listen", "Swift": "CentrifugeServerPublicationEvent", "Kotlin": "ServerPublicationEvent",
	} {
		sample := p.codeSample("Other clients", language)
		for _, want := range []string{"import ", "ws://" + n.Public[0], `"user-17"`, handler} {
			if !strings.Contains(sample, want) {
				t.Errorf("the sample for %s lacks %q:\n%s", language, want, sample)
			}
		}
	}
}
