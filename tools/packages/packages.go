package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// sharedPatterns lists the files in packaging/ that go into both packages and archives.
const sharedPatterns = "*.toml redis-user.conf alerts.yml dashboard.json"

// writePackages writes the deb and the rpm with a binary for t.
func (r *release) writePackages(t target, binary string) error {
	stagingDir, err := r.stageFiles(t)
	if err != nil {
		return err
	}
	env := []string{
		"VERSION=" + r.version, "ARCH=" + t.arch, "MAINTAINER=" + r.maintainer,
		"BINARY=" + binary, "STAGE=" + stagingDir, fmt.Sprint("SOURCE_DATE_EPOCH=", r.commitTime.Unix()),
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	for _, format := range []string{"deb", "rpm"} {
		_, err := outputWith(env, r.source, "go", "tool", "-modfile=tools/go.mod", "nfpm",
			"package", "--config", "packaging/nfpm.yaml", "--packager", format, "--target", r.out)
		if err != nil {
			return err
		}
	}
	return nil
}

// stageFiles returns a folder with the files that are generated or modified for the packages.
func (r *release) stageFiles(t target) (string, error) {
	stagingDir := filepath.Join(r.temp, "stage")
	unit, err := os.ReadFile(filepath.Join(r.source, "packaging", "gopush.service"))
	if err != nil {
		return "", err
	}
	const manualPath, packed = "=/usr/local/bin/gopush ", "=/usr/bin/gopush "
	if !bytes.Contains(unit, []byte(manualPath)) {
		return "", fmt.Errorf("packaging/gopush.service has no line with %q", manualPath)
	}
	if err := writeFile(filepath.Join(stagingDir, "gopush.service"), bytes.ReplaceAll(unit, []byte(manualPath), []byte(packed)), 0o644); err != nil {
		return "", err
	}
	for name, from := range map[string]string{"gopush.1.gz": "packaging/gopush.1", "changelog.gz": "CHANGELOG.md"} {
		if err := compressFile(filepath.Join(stagingDir, name), filepath.Join(r.source, from)); err != nil {
			return "", err
		}
	}
	licences, err := r.collectLicences(t)
	if err != nil {
		return "", err
	}
	if err := writeFile(filepath.Join(stagingDir, "copyright"), licences, 0o644); err != nil {
		return "", err
	}
	files, err := r.sharedFiles()
	if err != nil {
		return "", err
	}
	for _, file := range files {
		if err := copyFile(filepath.Join(stagingDir, "share", filepath.Base(file)), file, 0o644); err != nil {
			return "", err
		}
	}
	return stagingDir, nil
}

// sharedFiles returns the paths of the files that go into both packages and archives.
func (r *release) sharedFiles() (files []string, err error) {
	for pattern := range strings.FieldsSeq(sharedPatterns) {
		found, err := filepath.Glob(filepath.Join(r.source, "packaging", pattern))
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
	files = append(files, filepath.Join(r.source, "sdk", "js", "dist", "gopush.js"))
	// This file is installed in /etc/gopush instead.
	configuration := func(path string) bool { return filepath.Base(path) == "gopush.toml" }
	return slices.DeleteFunc(files, configuration), nil
}

// writeFile writes a file with exactly this mode, regardless of the umask. The user in the
// container image must be able to read the certificates.
func writeFile(path string, text []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, text, mode); err != nil {
		return err
	}
	return os.Chmod(path, mode)
}

// compressFile writes a file as gzip -9n does, which Debian's policy requires for documentation.
func compressFile(to, from string) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		return err
	}
	return writeFile(to, packed.Bytes(), 0o644)
}

func copyFile(to, from string, mode os.FileMode) error {
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return writeFile(to, text, mode)
}
