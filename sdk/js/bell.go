// Package js embeds the script of the element <gopush-inbox>, which a node serves at /gopush.js.
// This package is not meant for other programs.
//
// The script contains other projects' code, so the repository lacks it. scripts/bundle.js writes it
// to embedded/gopush.js, after a first line with the checksums of its sources. The go command
// cannot notice that this file is outdated, as it is after "git pull". The package therefore embeds
// the sources too, and compares them with the checksums.
package js

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
)

//go:embed embedded/*.js package-lock.json tsconfig.json scripts/bundle.js
//go:embed src/browser src/element src/inbox src/react
var files embed.FS

// Bell returns the element as one JavaScript module. If the module is missing or outdated, ok is
// false, and the returned script only logs how to build it.
func Bell() (script []byte, ok bool) { return readBell(files) }

func readBell(files fs.FS) (script []byte, ok bool) {
	bundle, _ := fs.ReadFile(files, "embedded/gopush.js") // A missing file has no checksums.
	comment, script, _ := bytes.Cut(bundle, []byte("\n"))
	if hasChecksums(files, bytes.TrimPrefix(comment, []byte("//"))) {
		return script, true
	}

	script, _ = fs.ReadFile(files, "embedded/missing.js") // The repository has this file.
	return script, false
}

// hasChecksums reports whether the files match list, a JSON object of paths and SHA-256 sums.
func hasChecksums(files fs.FS, list []byte) bool {
	var sums map[string]string
	if err := json.Unmarshal(list, &sums); err != nil {
		return false
	}
	for path, sum := range sums {
		text, err := fs.ReadFile(files, path)
		if err != nil || fmt.Sprintf("%x", sha256.Sum256(text)) != sum {
			return false
		}
	}
	return true
}
