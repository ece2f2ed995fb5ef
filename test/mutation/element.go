//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A browser cannot read the file of the switches, so the conditions of the element <gopush-live>
// have none. Instead, each test runs in a mirror of the repository in which the element's source
// lacks the conditions, and its nodes serve that source. Nothing records which conditions a test
// reaches, so all count as reached.

const elementFolder = "sdk/js/src/live"

// elementSuites has the element's tests, whether or not CI runs them. The table of morphs comes
// first, because it finds the most for its time.
var elementSuites = []suite{
	{pkg: "test/browser", pattern: "^TestLiveMorphs$", isSlow: true, reach: []string{elementFolder, nodePackage}},
	{pkg: "internal/protocol/sse", pattern: "LeavesTheBackendTime|^TestBackendRecovers|^TestFewSignalled", isSlow: true, reach: []string{elementFolder}},
	{pkg: "test/backends", pattern: "^TestLivePage", isSlow: true, reach: []string{elementFolder, nodePackage}},
	{pkg: "test/browser", pattern: "^TestLive|^TestAutoReadWaitsForLiveRegion$", isSlow: true, reach: []string{elementFolder, nodePackage}},
}

// mirroredFolders are real folders in a mirror, because their files refer to the element with
// relative paths.
var mirroredFolders = []string{elementFolder, "sdk/js/test/live", "test/backends", "test/browser", "internal/protocol/sse"}

// findElementConditions returns the conditions of the element. It needs Node.js, and the
// dependencies of sdk/js.
func findElementConditions(ctx context.Context) (all []condition, err error) {
	names, _ := filepath.Glob(elementFolder + "/*.js") // The pattern is valid.
	cmd := exec.CommandContext(ctx, "node", append([]string{"test/mutation/conditions.mjs"}, names...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf(`parse the element: %w; "make deps" installs the parser`, err)
	}

	var found []struct {
		Place, Text string
		Neutral     bool
		Start, End  int
	}
	if err := json.Unmarshal(out, &found); err != nil {
		return nil, fmt.Errorf("parse the element: %w", err)
	}
	for i, c := range found {
		all = append(all, condition{number: i, place: c.Place, text: c.Text, neutral: c.Neutral, start: c.Start, end: c.End})
	}
	return all, nil
}

// withoutEmbedding returns the source of live.go, changed to read the element from a mirror.
func withoutEmbedding(source []byte) ([]byte, error) {
	source = regexp.MustCompile(`//go:embed \*\.js\n(var \w+) embed\.FS`).ReplaceAll(source, []byte("$1 = mutant.Element()"))
	source = regexp.MustCompile(`//go:embed (\S+)\n(var \w+) string`).ReplaceAll(source, []byte(`$2 = mutant.ElementFile("$1")`))
	if bytes.Contains(source, []byte("//go:embed")) {
		return nil, errors.New("live.go embeds a file in a way that withoutEmbedding does not know")
	}
	return bytes.Replace(source, []byte(`"embed"`), []byte(`"gopush/test/mutation/mutant"`), 1), nil
}

// writeMirror creates a mirror of the repository in root, in which the element lacks the
// conditions.
func writeMirror(root string, removed []condition) error {
	if err := mirrorFolder(root, "."); err != nil {
		return err
	}

	byFile := map[string][]condition{}
	for _, c := range removed {
		name, _, _ := strings.Cut(c.place, ":")
		byFile[name] = append(byFile[name], c)
	}
	for name, conditions := range byFile {
		source, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(root, name), removeFromScript(source, conditions), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// mirrorFolder copies the files of a folder. Each subfolder becomes a symbolic link, unless it
// leads to one of the mirroredFolders.
func mirrorFolder(root, folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(root, folder), 0o755); err != nil {
		return err
	}

	for _, entry := range entries {
		name := path.Join(folder, entry.Name())
		switch {
		case slices.ContainsFunc(mirroredFolders, func(f string) bool { return isWithin(f, name) }):
			err = mirrorFolder(root, name)
		case entry.Type().IsRegular():
			err = copyFile(name, filepath.Join(root, name))
		default:
			original, _ := filepath.Abs(name) // Reading the folder has shown that the path is valid.
			err = os.Symlink(original, filepath.Join(root, name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, text, 0o644)
}

// removeFromScript makes each condition yield its neutral value. As in Go, the condition still
// runs.
func removeFromScript(source []byte, removed []condition) []byte {
	insertions := map[int]string{}
	for _, c := range removed {
		insertions[c.start] += "("
		insertions[c.end] += fmt.Sprintf(", %t)", c.neutral)
	}
	return insert(source, insertions)
}
