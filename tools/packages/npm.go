package main

import (
	"fmt"
	"os"
	"path/filepath"
)

// writeNPMPackage compiles and packs the JavaScript package, whose version must be that of the
// release. npm gives all files the same fixed time.
func (r *release) writeNPMPackage() error {
	dir := filepath.Join(r.source, "sdk", "js")
	if _, err := output(dir, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"); err != nil {
		return err
	}
	// npm does not create its destination.
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	if _, err := output(dir, "npm", "pack", "--pack-destination", r.out); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(r.out, "gopush-"+r.version+".tgz")); err != nil {
		return fmt.Errorf("set the version in sdk/js/package.json to %s: %w", r.version, err)
	}
	return nil
}
