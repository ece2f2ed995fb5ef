package deploy

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The tests in test/packages run this Compose file with Docker. This quicker test checks that its
// node has the settings of "gopush init", apart from its addresses, files and secrets.
func TestComposeForOneNodeHasTheSettingsOfInit(t *testing.T) {
	t.Parallel()
	compose := testenv.Program(t, "docker-compose")
	testenv.Program(t, "openssl")
	app := testkit.Terminal{T: t, Dir: t.TempDir(), Env: []string{"HOME=" + t.TempDir()}}
	if err := os.CopyFS(app.Dir, os.DirFS("../../packaging/compose-single")); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(compose, "--project-directory", app.Dir, "config").CombinedOutput(); err == nil || !strings.Contains(string(out), "required variable GOPUSH_") {
		t.Errorf("without secrets, Compose prints\n%s\nwant a refusal", out)
	}

	app.Run("sh", "-ec", testkit.DocsBlock(t, "docs/operate/containers.md", "sh secrets"))
	var project composeProject
	if err := json.Unmarshal([]byte(app.Run(compose, "config", "--format", "json")), &project); err != nil {
		t.Fatal(err)
	}
	node := testkit.Terminal{T: t, Dir: app.Dir}
	for name, value := range project.Services["gopush"].Environment {
		node.Env = append(node.Env, name+"="+value)
	}
	got := node.Run(testkit.BinaryPath(), "check-config", "--config", "gopush.toml")

	developer := testkit.Terminal{T: t, Dir: t.TempDir()}
	developer.Run(testkit.BinaryPath(), "init")
	want := developer.Run(testkit.BinaryPath(), "check-config", "--config", "gopush.toml")
	if diff := cmp.Diff(withoutLocalSettings(want), withoutLocalSettings(got)); diff != "" || !strings.Contains(got, "[[namespace]]") {
		t.Errorf("the settings differ from those of gopush init:\n%s\n%s", diff, got)
	}
}

// Coolify takes the text in ${NAME:?text} for the variable's value, as Compose does with a default.
func TestComposeFilesSuggestNoSecrets(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../packaging/*/compose.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no Compose files: %v", err)
	}
	suggestion := regexp.MustCompile(`\$\{\w*(SECRET|KEY|PASSWORD)\w*:?[-?][^}]+\}`)
	for _, file := range files {
		if found := suggestion.Find(readFile(t, file)); found != nil {
			t.Errorf("%s has %s, whose text can become the secret", file, found)
		}
	}
}

// withoutLocalSettings returns the lines of a configuration that do not depend on its machine.
func withoutLocalSettings(config string) (lines []string) {
	for line := range strings.Lines(config) {
		name, _, _ := strings.Cut(line, " = ")
		switch name {
		case "public", "admin", "trusted_proxies", "data", "api_keys_file", "jwt.hmac_secret_file":
		default:
			lines = append(lines, line)
		}
	}
	return lines
}

// The virtual machine of test/packages has no Node.js. So this test runs the commands of the stage
// "element" of the Containerfile, with only the files that .dockerignore admits.
func TestContainerfileBuildsTheElement(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	testenv.Program(t, "npm")
	context, stage := t.TempDir(), testkit.Terminal{T: t, Dir: t.TempDir(), Env: []string{"npm_config_prefer_offline=true"}}
	repository := testkit.Terminal{T: t, Dir: "../.."}
	for line := range strings.Lines(string(readFile(t, "../../.dockerignore"))) {
		if pattern, ok := strings.CutPrefix(strings.TrimSpace(line), "!sdk/"); ok {
			repository.Run("sh", "-ec", `cp -R --parents sdk/`+pattern+` "$0"`, context)
		}
	}

	_, rest, _ := strings.Cut(string(readFile(t, "../../packaging/Containerfile")), " AS element\n")
	instructions, _, _ := strings.Cut(rest, "\nFROM ")
	for line := range strings.Lines(instructions) {
		switch words := strings.Fields(line); words[0] {
		case "RUN":
			stage.Run(words[1:]...)
		case "COPY":
			// COPY copies the contents of a directory, and not the directory itself.
			for _, source := range words[1 : len(words)-1] {
				stage.Run("sh", "-ec", `[ ! -d "$0" ] || exec cp -R "$0/." .; cp "$0" .`, filepath.Join(context, source))
			}
		}
	}
	stage.Run("grep", "-q", "gopush-inbox", "dist/gopush.js")

	// The stage "build" compiles the SDK's Go packages from the same files, and embeds the bundle.
	build := testkit.Terminal{T: t, Dir: context}
	build.Run("cp", filepath.Join(stage.Dir, "embedded/gopush.js"), "sdk/js/embedded")
	build.Run("sh", "-ec", `go mod init gopush; echo "$0" >main.go; go run .`, `package main
		import ("gopush/sdk/js"; _ "gopush/sdk/js/src/live")
		func main() { if _, ok := js.Bell(); !ok { panic("the image lacks the bell") } }`)
}
