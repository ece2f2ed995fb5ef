package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)[\w.-]*$`)

// collectLicences returns the licence notices that must be distributed with the binary, for gopush
// and for all linked modules.
func (r *release) collectLicences(t target) ([]byte, error) {
	linked, err := outputWith([]string{"CGO_ENABLED=0", "GOOS=" + t.os, "GOARCH=" + t.arch, "GOFLAGS="}, r.source,
		"go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}", "./cmd/gopush")
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	fmt.Fprintln(&text, "gopush is under the Apache License 2.0, which Debian has in /usr/share/common-licenses/Apache-2.0.")
	fmt.Fprintln(&text, "\nIt is linked with Go (https://go.dev/LICENSE) and with these modules:")
	seen := map[string]bool{"": true}
	for module := range strings.Lines(linked + "\n") {
		module = strings.TrimSpace(module)
		if seen[module] {
			continue
		}
		seen[module] = true
		fields := strings.SplitN(module, " ", 3)
		fmt.Fprintf(&text, "\n======== %s %s\n", fields[0], fields[1])
		if err := appendLicences(&text, fields[2]); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}

// appendLicences appends the notices in the folder of a module.
func appendLicences(text *bytes.Buffer, module string) error {
	files, err := os.ReadDir(module)
	if err != nil {
		return err
	}
	found := false
	for _, file := range files {
		if file.IsDir() || !licenceFile.MatchString(file.Name()) {
			continue
		}
		notice, err := os.ReadFile(filepath.Join(module, file.Name()))
		if err != nil {
			return err
		}
		found = true
		if bytes.Contains(notice, []byte("TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION")) {
			notice = []byte("Apache License 2.0") // Do not repeat the full text for each module.
		}
		fmt.Fprintf(text, "\n%s\n", bytes.TrimSpace(notice))
	}
	if !found {
		return fmt.Errorf("%s has no licence", module)
	}
	return nil
}
