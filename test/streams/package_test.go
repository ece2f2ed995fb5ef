package streams

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestPackageReadsStreamsOverItsWebSocket(t *testing.T) {
	t.Parallel()
	runPackageTests(t, testkit.BinaryPath(), `"isReleased":false,"mebibytes":64`)
}

func TestPackageReadsStreamsOfTheFourthRelease(t *testing.T) {
	t.Parallel()
	runPackageTests(t, server.FourthRelease(t), `"isReleased":true,"mebibytes":4`)
}

// runPackageTests runs the JavaScript package's tests of streams with a node of the given binary.
// The argument "setup" has further JSON members for the tests.
func runPackageTests(t *testing.T, binary, setup string) {
	const dir, secret = "../../sdk/js", "the secret of these tests' JWTs"
	node, secretFile := testenv.Program(t, "node"), filepath.Join(t.TempDir(), "secret")
	testenv.File(t, "the JavaScript package", dir+"/dist/browser/index.js")
	testkit.WriteFile(t, secretFile, []byte(secret))
	n := testkit.StartNodeWith(t, t.TempDir(), []string{binary}, "--auth", "token", "--jwt.hmac-secret-file", secretFile, "--namespace", `[
		{"prefix": "answer:", "subscribe": "users", "stream_stop": true},
		{"prefix": "endless:", "subscribe": "users"},
		{"prefix": "secret:", "subscribe": "token", "stream_stop": true},
		{"prefix": "guarded:", "subscribe": "token", "history": "nobody", "resume": "always"}]`)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, node, "--experimental-websocket", "--test-reporter=tap", dir+"/test/streams/streams.test.js")
	cmd.Env = append(os.Environ(), fmt.Sprintf(`TEST_SETUP={"nodes":[{"admin":%q,"public":%q}],"jwtSecret":%q,%s}`, n.AdminURL(""), n.PublicURL(""), secret, setup))
	if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile(`# pass [1-9]\d*\n# fail 0\n# cancelled 0\n`).Match(out) {
		t.Errorf("not all tests have passed (%v):\n%s", err, out)
	}
}

func TestCallsForStreamsNeedTheOption(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	create(t, n, "answer")
	stock := testkit.ConnectRawCentrifuge(t, n, "")
	stock.Ask("subscribe", `{"channel":"answer"}`)
	if code := stock.Ask("rpc", `{"method":"gopush.read_stream","data":{"key":"answer"}}`); code != 108 {
		t.Errorf("a client without the option got the code %d, want 108 as for any method without a hook", code)
	}
}
