package browser

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const nativeProject = "../clients/native"

// sdkFlags returns the flags of a node that has sdkConfig and the given JWT secret.
func sdkFlags(t *testing.T, secret string) []string {
	t.Helper()
	config, secretFile := filepath.Join(t.TempDir(), "gopush.toml"), filepath.Join(t.TempDir(), "secret")
	testkit.WriteFile(t, secretFile, []byte(secret))
	testkit.WriteFile(t, config, fmt.Appendf(nil, "jwt.hmac_secret_file = %q%s", secretFile, sdkConfig))
	return []string{"--config", config}
}

func TestSDKWorksWithGlobalsOfReactNative(t *testing.T) {
	checkReactNative(t, nativeProject, `node bundle.js "$1"`)
}

// The test installs its own modules, because no other test needs them.
func TestSDKWorksInBundleOfMetro(t *testing.T) {
	testenv.Repetition(t)
	checkReactNative(t, "../clients/metro", `sh ../../../tools/deps.sh metro; node bundle.js "$1"`)
}

// checkReactNative bundles the app with a script that runs in dir, and runs it against a node.
func checkReactNative(t *testing.T, dir, script string) {
	t.Parallel()
	needSDKProject(t)
	testenv.File(t, "React Native", nativeProject+"/node_modules/react-native")
	bundle := filepath.Join(t.TempDir(), "bundle.js")
	cmd := exec.Command("sh", "-ec", script, "sh", bundle)
	cmd.Dir = dir
	runBuildTool(t, cmd)
	node := testkit.StartNode(t, sdkFlags(t, sdkSecret)...)
	testkit.RunToEnd(t, exec.Command("node", nativeProject+"/phone.js", bundle, node.PublicURL(""), node.AdminURL(""), sdkSecret))
}

func TestSDKRecoversFromRandomFaults(t *testing.T) {
	t.Parallel()
	needSDKProject(t)
	testenv.File(t, "the package ws", "../clients/centrifuge/node_modules/ws")
	first := testenv.Seed(t)
	for i := range testenv.Seeds(4) {
		t.Run(fmt.Sprint("seed ", first+i), func(t *testing.T) {
			t.Parallel()
			runRandomFaults(t, first+i)
		})
	}
}

// runRandomFaults runs the test program, and restarts the node whenever the program asks for that.
func runRandomFaults(t *testing.T, seed uint64) {
	cmd := exec.CommandContext(t.Context(), "node", sdkProject+"/random/main.js", fmt.Sprint(seed))
	log := new(testkit.SyncBuffer)
	cmd.Stderr = log
	// These calls fail only if the process has no file descriptors left, and then Start fails too.
	urls, _ := cmd.StdinPipe()
	secrets, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var node *testkit.Node
	for lines := bufio.NewScanner(secrets); lines.Scan(); {
		if flags := sdkFlags(t, lines.Text()); node == nil {
			node = testkit.StartNode(t, flags...)
		} else {
			node = node.Restart(flags...)
		}
		fmt.Fprintln(urls, node.PublicURL(""), node.AdminURL(""))
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	t.Logf("the program has used %v of processor time", cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
}
