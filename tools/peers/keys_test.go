package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// measureKeys measures the table with a gopush that answers as the cases of a shell script say.
// It returns the rendered page and the error of the measurement.
func measureKeys(t *testing.T, cases, other string) (string, error) {
	t.Helper()
	root := repository(t)
	script := "#!/bin/sh\ncase \"$*\" in\n" + cases + `
*--subject\ gopush*) echo '{"runs":[{"pushes_per_second":125,"seconds":1,"answered":{"p50_us":200}}]}' ;;
*) echo '{"runs":[{"pushes_per_second":100,"seconds":2,"answered":{"p50_us":250}}]}' ;;
esac`
	if err := os.WriteFile(filepath.Join(root, "bin", "gopush"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	r := runner{root: root, results: filepath.Join(root, "results"), rounds: 2, out: io.Discard}
	failed := r.runKeys(t.Context(), other)
	if err := render(root, r.results); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "benchmarks.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(page), failed
}

func TestKeysTableComparesRatiosWithTargets(t *testing.T) {
	page, err := measureKeys(t, "", "true")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| 1,000 keys, Redis on loopback | pushes/s | 125 | library: 100 | 1.25 | ≥ 1.2: met |",
		"| a million keys, Redis 1 ms away | pushes/s | 125 | library: 100 | 1.25 | ≥ 1.3: **missed** |",
		"| 100 | one node: 125 | 0.80 | ≥ 0.6: met |",
		"| seconds | 1.00 | library: 2.00 | 0.50 | ≤ 0.8: met |",
		"| – | library: – | – | ≤ 1.0: not measured |",
		"| 200 | other gopush: 250 | 0.80 |  |",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestLostMessageFailsTheKeysTable(t *testing.T) {
	page, err := measureKeys(t, `*1000\ --subject\ gopush*) echo '{"runs":[{"pushes_per_second":900}],"tally":{"received":9,"lost":1}}'; exit 1 ;;`, "")
	if want := "gopush bench keys -k 1000 --subject gopush (2 lost of 18)"; err == nil || err.Error() != want {
		t.Errorf("runKeys returned %v, want %q", err, want)
	}
	if want := "| 900 (2 lost of 18) | library: 100 | 9.00 | ≥ 1.2: **missed** |"; !strings.Contains(page, want) {
		t.Errorf("the page lacks %q:\n%s", want, page)
	}
}
