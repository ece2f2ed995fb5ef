package backends

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/testenv"
)

// An app is a program without optional callbacks. It prints "got PAYLOAD" for each message.
type app func(*testing.T, appSetup) *exec.Cmd

// appSetup tells an app what to do.
type appSetup struct {
	Action string `json:"action"` // empty for a plain subscription
	URL    string `json:"url"`
	Key    string `json:"key"`
	Token  string `json:"token"`
	After  string `json:"after"`
	APIKey string `json:"apiKey"`
}

// newApps returns the apps by the names that callbackCase uses.
func newApps(t *testing.T) map[string]app {
	const javascriptApp = "../clients/sdk/defaults.js"
	nodeJS, variables := needPackage(t), python.Variables(t)
	testenv.File(t, "React", "../clients/sdk/node_modules/react-dom")
	testenv.File(t, "centrifuge-js", "../clients/centrifuge/node_modules/centrifuge")
	goApp := filepath.Join(t.TempDir(), "app")
	testkit.RunToEnd(t, exec.Command("go", "build", "-o", goApp, "./testdata/defaults"))

	program := func(name string, args ...string) app {
		return func(t *testing.T, setup appSetup) *exec.Cmd {
			encoded, err := json.Marshal(setup)
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), name, args...)
			cmd.Args, cmd.Env = append(cmd.Args, string(encoded)), append(os.Environ(), variables...)
			return cmd
		}
	}
	return map[string]app{
		"go":           program(goApp),
		"javascript":   program(nodeJS, "--no-warnings", javascriptApp, "subscribe"),
		"react":        program(nodeJS, "--no-warnings", javascriptApp, "useSubscription"),
		"python":       program("../../bin/python/bin/python", "-u", "testdata/defaults.py"),
		"fetch.js":     sampleApp(nodeJS, readText(t, "../../docs/start/receive/fetch.js")),
		"websocket.js": sampleApp(nodeJS, readText(t, "../../docs/start/receive/websocket.js")),
		"EventSource":  sampleApp(nodeJS, testkit.DocsBlock(t, "docs/start/clients.md", "js events")),
		"Centrifuge":   sampleApp(nodeJS, testkit.DocsBlock(t, "docs/start/clients.md", "js sdk")),
	}
}

// sampleApp returns an app that runs a sample of the manual, with the values of its setup.
func sampleApp(nodeJS, source string) app {
	return func(t *testing.T, setup appSetup) *exec.Cmd {
		after, err := message.ParseID(cmp.Or(setup.After, "0"))
		if err != nil {
			t.Fatal(err)
		}
		host, token := strings.TrimPrefix(setup.URL, "http://"), strconv.Quote(setup.Token)
		script := strings.NewReplacer(
			"127.0.0.1:6969/connection/websocket\"", host+"/connection/websocket\", { token: "+token+" }",
			"127.0.0.1:6969", host,
			"scores:final", setup.Key,
			"after=0", fmt.Sprint("after=", after, "&token=", setup.Token),
			"offset: 0", fmt.Sprint("offset: ", after),
			"onMessage: (msg, id)", fmt.Sprintf("token: %s, last: %d, onMessage: (msg, id)", token, after),
			"console.log(id, ", `console.log("got", `,
			"console.log(offset, ", `console.log("got", `,
		).Replace(source)

		cmd := exec.CommandContext(t.Context(), nodeJS, "--no-warnings", "--experimental-eventsource", "--input-type=module",
			"-e", "globalThis.addEventListener = () => {};\n"+script)
		cmd.Dir = "../clients/centrifuge"
		return cmd
	}
}
