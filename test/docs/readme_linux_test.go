package docs

import (
	"os"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
)

// The test renders a copy of the pages. It is not in tools/peers, because CI does not run the tests
// of the tools.
func TestPublishedFiguresMatchTheResults(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for _, dir := range []string{"bench/results", "docs/internals"} {
		if err := os.CopyFS(filepath.Join(root, dir), os.DirFS("../../"+dir)); err != nil {
			t.Fatal(err)
		}
	}
	read := func(dir, name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	testkit.WriteFile(t, filepath.Join(root, "README.md"), []byte(read("../..", "README.md")))

	tools := testkit.Terminal{T: t, Dir: "../../tools"}
	tools.Run("go", "run", "./peers", "-root", root, "render")

	for _, name := range []string{"README.md", "docs/internals/speed.svg", "docs/internals/benchmarks.md"} {
		if read("../..", name) != read(root, name) {
			t.Errorf(`%s differs from the figures in bench/results; run "make bench-render"`, name)
		}
	}
}
