package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestUnknownGoIsRefused(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	source := fstest.MapFS{edits[0].file: {Data: []byte("package runtime")}}
	if err := os.CopyFS(filepath.Join(root, "src"), source); err != nil {
		t.Fatal(err)
	}

	for version, want := range map[string]string{
		"go1.99.0":              "but not go1.99.0",
		"devel":                 "but not devel",
		knownVersions[0] + ".1": "0 times instead of once",
	} {
		_, err := toolchain{Root: root, Version: version}.patch()
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "GO=") {
			t.Errorf("with %s, patch() returned %v, want %q and advice", version, err, want)
		}
	}
}
