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

// shared lists the files in packaging/ that go into both packages and archives.
const shared = "*.toml redis-user.conf alerts.yml dashboard.json"

// packages writes the deb and the rpm with a binary for t.
func (r *release) packages(t target, binary string) error {
	stage, err := r.stage(t)
	if err != nil {
		return err
	}
	env := []string{
		"VERSION=" + r.version, "ARCH=" + t.arch, "MAINTAINER=" + r.maintainer,
		"BINARY=" + binary, "STAGE=" + stage, fmt.Sprint("SOURCE_DATE_EPOCH=", r.made.Unix()),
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

// stage returns a folder with the files that are generated or modified for the packages.
func (r *release) stage(t target) (string, error) {
	stage := filepath.Join(r.temp, "stage")
	unit, err := os.ReadFile(filepath.Join(r.source, "packaging", "gopush.service"))
	if err != nil {
		return "", err
	}
	const byHand, packed = "ExecStart=/usr/local/bin/gopush ", "ExecStart=/usr/bin/gopush "
	if !bytes.Contains(unit, []byte(byHand)) {
		return "", fmt.Errorf("packaging/gopush.service has no line %q", byHand)
	}
	if err := writeFile(filepath.Join(stage, "gopush.service"), bytes.ReplaceAll(unit, []byte(byHand), []byte(packed)), 0o644); err != nil {
		return "", err
	}
	for name, from := range map[string]string{"gopush.1.gz": "packaging/gopush.1", "changelog.gz": "CHANGELOG.md"} {
		if err := compressFile(filepath.Join(stage, name), filepath.Join(r.source, from)); err != nil {
			return "", err
		}
	}
	licences, err := r.licences(t)
	if err != nil {
		return "", err
	}
	if err := writeFile(filepath.Join(stage, "copyright"), licences, 0o644); err != nil {
		return "", err
	}
	files, err := r.shared()
	if err != nil {
		return "", err
	}
	for _, file := range files {
		if err := copyFile(filepath.Join(stage, "share", filepath.Base(file)), file, 0o644); err != nil {
			return "", err
		}
	}
	return stage, nil
}

// shared returns the paths of the files that go into both packages and archives.
func (r *release) shared() (files []string, err error) {
	for pattern := range strings.FieldsSeq(shared) {
		found, err := filepath.Glob(filepath.Join(r.source, "packaging", pattern))
		if err != nil {
			return nil, err
		}
		files = append(files, found...)
	}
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
