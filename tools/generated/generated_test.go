package generated_test

import (
	"os"
	"path/filepath"
	"testing"

	"gopush/tools/generated"
)

func TestUpdateRequiresMarks(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"", generated.Begin("x") + "no end", generated.End} {
		file := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}

		err := generated.Update(file, map[string]string{"x": "results"})
		if got, _ := os.ReadFile(file); err == nil || string(got) != page {
			t.Errorf("Update changed %q to %q with the error %v, want an error and no change", page, got, err)
		}
	}
}
