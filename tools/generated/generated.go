// Package generated writes the results of benchmarks into Markdown pages. A generated part of a
// page stands between two marks, and all other text is written by hand.
package generated

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Page is the page with the results, relative to the root of the repository.
const Page = "docs/internals/benchmarks.md"

// Results is the folder with the figures of each table, relative to the root of the repository.
const Results = "bench/results"

// End is the mark that ends a generated part.
const End = "<!-- end -->"

// Begin returns the line that begins the generated part with the given name.
func Begin(name string) string { return "<!-- generated: " + name + " -->\n" }

// Update replaces the generated parts of file, which are given by their names. If the marks of a
// part are missing, it leaves the file unchanged.
func Update(file string, parts map[string]string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	page := string(text)
	for name, part := range parts {
		before, rest, found := strings.Cut(page, Begin(name))
		_, after, ended := strings.Cut(rest, End)
		if !found || !ended {
			return fmt.Errorf("%s: the marks %q and %q are missing; put them where the results belong", file, strings.TrimSpace(Begin(name)), End)
		}
		page = before + Begin(name) + "\n" + strings.Trim(part, "\n") + "\n\n" + End + after
	}
	return os.WriteFile(file, []byte(page), 0o644)
}

// Save writes v as JSON to the file NAME.json in dir.
func Save(dir, name string, v any) error {
	text, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name+".json"), append(text, '\n'), 0o644)
}
