package main

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// "make packages" deletes the output folder, and the npm package is the first file in it.
func TestNPMPackageCreatesTheOutputFolder(t *testing.T) {
	if _, err := exec.LookPath("npm"); err != nil {
		t.Skipf(`run "make deps" first: %v`, err)
	}
	r := &release{source: t.TempDir(), out: filepath.Join(t.TempDir(), "dist"), version: "1.2.3"}
	for name, text := range map[string]string{
		"package.json":      `{"name": "gopush", "version": "1.2.3"}`,
		"package-lock.json": `{"lockfileVersion": 3, "packages": {}}`,
	} {
		if err := writeFile(filepath.Join(r.source, "sdk", "js", name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.writeNPMPackage(); err != nil {
		t.Fatal(err)
	}
}
