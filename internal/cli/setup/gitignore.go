package setup

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// IgnoreInGit adds the secret files and the data to the file .gitignore in the plan's directory, if
// that directory is in a git repository. It reports whether git now ignores them.
func (p *Plan) IgnoreInGit() (isIgnored bool, err error) {
	// A repository in /etc, such as that of etckeeper, is meant to have the secrets.
	if p.Service || !isInRepository(p.Dir) {
		return false, nil
	}
	path := filepath.Join(p.Dir, ".gitignore")
	content, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}

	text, added := string(content), ""
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	for _, private := range []string{p.JWTSecretFile, p.APIKeysFile, p.VariablesFile, p.Data} {
		if pattern := "/" + filepath.Base(private); !slices.Contains(lines, pattern) {
			added += pattern + "\n"
		}
	}
	if added == "" {
		return true, nil
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		added = "\n" + added
	}

	w, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return false, err
	}
	_, err = w.WriteString(added)
	err = errors.Join(err, w.Close())
	return err == nil, err
}

// isInRepository reports whether dir or one of its parents has a file or directory named ".git".
func isInRepository(dir string) bool {
	for !exists(filepath.Join(dir, ".git")) {
		parent := filepath.Dir(dir)
		if parent == dir {
			return false
		}
		dir = parent
	}
	return true
}
