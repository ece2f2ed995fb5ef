package gopush_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// credential matches the names of values that an attacker could guess byte by byte if they were not
// compared in constant time.
var credential = regexp.MustCompile(`(?i)secret|password|passwd|token$|apikey$|^mac$|hmac|digest$|hash$`)

// comparing matches the functions whose running time reveals how much of two values is equal.
var comparing = regexp.MustCompile(`^(bytes\.(Equal|EqualFold|Compare|HasPrefix)|strings\.(EqualFold|Compare|HasPrefix)|slices\.(Equal|Contains|Index)|reflect\.DeepEqual)$`)

// Credentials and their hashes must be compared in constant time, with subtle.ConstantTimeCompare
// or hmac.Equal. Checking whether a credential is empty is allowed.
func TestCredentialsAreComparedInConstantTime(t *testing.T) {
	t.Parallel()
	looked := 0
	for _, p := range packages(t) {
		if !strings.HasPrefix(p.path, "internal/") {
			continue
		}
		for _, file := range p.files {
			looked++
			ast.Inspect(file, func(n ast.Node) bool {
				if what := comparison(n); what != "" {
					t.Errorf("%v: %s takes longer the more of a credential is right: use subtle.ConstantTimeCompare", p.fileset.Position(n.Pos()), what)
				}
				return true
			})
		}
	}
	if looked < 100 {
		t.Errorf("looked at %d files", looked)
	}
}

// comparison describes the unsafe comparison of a credential in n, or returns "" if there is none.
func comparison(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if (n.Op == token.EQL || n.Op == token.NEQ) && !constant(n.X) && !constant(n.Y) && (named(n.X) || named(n.Y)) {
			return fmt.Sprintf("%s %v %s", text(n.X), n.Op, text(n.Y))
		}
	case *ast.CallExpr:
		for _, arg := range n.Args {
			if comparing.MatchString(text(n.Fun)) && named(arg) {
				return fmt.Sprintf("%s(… %s …)", text(n.Fun), text(arg))
			}
		}
	}
	return ""
}

func named(e ast.Expr) bool {
	name := text(e)
	return credential.MatchString(name[strings.LastIndexByte(name, '.')+1:])
}

// constant reports whether an expression is a literal, a function call, nil or none.
func constant(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit, *ast.CompositeLit, *ast.CallExpr:
		return true
	case *ast.Ident:
		return e.Name == "nil" || e.Name == "none"
	}
	return false
}

// text returns the dotted name in an expression, without indexes and arguments.
func text(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return text(e.X) + "." + e.Sel.Name
	case *ast.IndexExpr:
		return text(e.X)
	case *ast.SliceExpr:
		return text(e.X)
	case *ast.CallExpr:
		return text(e.Fun)
	}
	return ""
}

// Every test that docs/security.md names exists.
func TestWhatSecurityNamesIsThere(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile(filepath.Join("docs", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	there := declaredTests(t)
	named := regexp.MustCompile("`((?:Test|Fuzz)\\w+)`?").FindAllStringSubmatch(string(doc), -1)
	for _, name := range named {
		if !there[name[1]] {
			t.Errorf("docs/security.md names %s, which is nowhere", name[1])
		}
	}
	if len(named) < 30 {
		t.Errorf("docs/security.md names %d tests, want more", len(named))
	}
}

// declaredTests returns the names of all tests and fuzz tests.
func declaredTests(t *testing.T) map[string]bool {
	t.Helper()
	there := map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, found := range declared.FindAllStringSubmatch(string(source), -1) {
			there[found[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return there
}

// Each promise in docs/security.md names a test that tries to break it. The checklist is exempt,
// because it contains only advice.
func TestClaimsOfSecurityNameATest(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile(filepath.Join("docs", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	promises, _, found := strings.Cut(string(doc), "\n## Checklist\n")
	if !found {
		t.Fatal("docs/security.md has no checklist")
	}
	for _, claim := range untested(promises) {
		t.Errorf("docs/security.md says %q and names no test of its own for that", claim)
	}
	const sample = "- Users cannot push. They may read.\n  <!-- `TestA` -->\n- It never ends, and only I know.\n\nOnly a. Only b.\n<!-- `TestA` -->\n"
	if got := untested(sample); len(got) != 2 || got[0] != "It never ends, and only I know" || got[1] != "Only b" {
		t.Errorf("of %q untested are %q, want the sentence without a test, and the second of two with one", sample, got)
	}
}

var (
	absolute  = regexp.MustCompile(`(?i)\b(cannot|only|never)\b`)
	blockEnd  = regexp.MustCompile(`\n\n|\n(?:- )`)
	comment   = regexp.MustCompile(`(?s)<!--.*?-->`)
	namedTest = regexp.MustCompile("`(?:Test|Fuzz)\\w+`")
	sentences = regexp.MustCompile(`[.:]\s+|\.$`)
)

// untested returns the sentences of a page that say "cannot", "only" or "never" and have no test. A
// paragraph or list item must name one test for each such sentence.
func untested(page string) (claims []string) {
	for _, block := range blockEnd.Split(page, -1) {
		tests := len(namedTest.FindAllString(block, -1))
		text := strings.TrimSpace(comment.ReplaceAllString(block, ""))
		for _, sentence := range sentences.Split(text, -1) {
			if !absolute.MatchString(sentence) {
				continue
			}
			if tests--; tests < 0 {
				claims = append(claims, strings.TrimPrefix(sentence, "- "))
			}
		}
	}
	return claims
}
