package backends

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit/testenv"
)

// A contributor may use a new type before generating it, so the generator must not compile the
// package. This checkout has no source that could be compiled, and no Python package.
func TestGeneratingTypesNeedsOnlyTheDescription(t *testing.T) {
	t.Parallel()
	npm := testenv.Program(t, "npm")
	testenv.File(t, "openapi-typescript", "../../tools/js/node_modules/.bin/openapi-typescript")

	checkout := t.TempDir()
	for _, name := range []string{"docs/reference/openapi.yaml", "sdk/js/package.json", "tools/deps.sh", "tools/js/node_modules"} {
		original, err := filepath.Abs(filepath.Join("../..", name))
		if err != nil {
			t.Fatal(err)
		}
		link := filepath.Join(checkout, name)
		if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(original, link); err != nil {
			t.Fatal(err)
		}
	}

	generate := exec.CommandContext(t.Context(), npm, "run", "generate")
	generate.Dir = filepath.Join(checkout, "sdk/js")
	if out, err := generate.CombinedOutput(); err != nil {
		t.Fatalf("npm run generate: %v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(generate.Dir, "src/server/openapi.ts")); err != nil {
		t.Errorf("npm run generate wrote no types: %v", err)
	}
}
