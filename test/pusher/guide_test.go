package pusher

import (
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const guide = "docs/migrate/pusher.md"

func TestGuideAdmitsPagesAndMobileApps(t *testing.T) {
	t.Parallel()
	settings := strings.ReplaceAll(testkit.DocsBlock(t, guide, "toml production"), "0.0.0.0:6969", "127.0.0.1:0")
	n := testkit.StartNode(t, configFlags(t, settings+appConfig())...)
	for origin, want := range map[string]bool{
		"":                             true,
		"https://app.example.com":      true,
		"https://push.example.com:443": true, // React Native derives this from the URL of pusher-js.
		"https://other.example.com":    false,
	} {
		conn, _, err := websocket.Dial(testkit.TimeoutContext(t), "ws://"+n.Public[0]+"/app/"+appKey+"?protocol=7",
			&websocket.DialOptions{HTTPHeader: http.Header{"Origin": {origin}}})
		if (err == nil) != want {
			t.Errorf("the origin %q gets the error %v, want admitted = %t", origin, err, want)
		}
		if err == nil {
			_ = conn.CloseNow()
		}
	}
}

func TestGuideNamesClientsInEveryRuntime(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "node")
	options := "({" + testkit.DocsBlock(t, guide, "js path") + "}).wsPath"
	for runtime, globals := range map[string]string{
		"a page without HTTPS": "{ crypto: { getRandomValues: (array) => require('crypto').getRandomValues(array) } }",
		"React Native":         "{}",
	} {
		path := testkit.RunToEnd(t, exec.Command("node", "-p", "vm.runInNewContext(process.argv[1], "+globals+")", options))
		if !regexp.MustCompile(`^/s/\d{13}-[\w.-]{10,}\s*$`).MatchString(path) {
			t.Errorf("in %s, wsPath is %q, want a time and a random name", runtime, path)
		}
	}
}
