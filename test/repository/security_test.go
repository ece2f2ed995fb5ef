package repository_test

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// credentialName matches the names of values that an attacker could guess byte by byte if they were
// not compared in constant time.
var credentialName = regexp.MustCompile(`(?i)secret|password|passwd|token$|apikey$|^mac$|hmac|digest$|hash$`)

// variableTimeFunc matches the functions whose running time reveals how much of two values is
// equal.
var variableTimeFunc = regexp.MustCompile(`^(bytes\.(Equal|EqualFold|Compare|HasPrefix)|strings\.(EqualFold|Compare|HasPrefix)|slices\.(Equal|Contains|Index)|reflect\.DeepEqual)$`)

// Credentials and their hashes must be compared in constant time, with subtle.ConstantTimeCompare
// or hmac.Equal. Checking whether a credential is empty is allowed.
func TestCredentialsAreComparedInConstantTime(t *testing.T) {
	t.Parallel()
	checked := 0
	for _, p := range packages(t) {
		if !strings.HasPrefix(p.path, "internal/") {
			continue
		}
		for _, file := range p.files {
			checked++
			ast.Inspect(file, func(n ast.Node) bool {
				if what := unsafeComparison(n); what != "" {
					t.Errorf("%v: %s does not compare the credential in constant time: use subtle.ConstantTimeCompare", p.fileset.Position(n.Pos()), what)
				}
				return true
			})
		}
	}
	if checked < 100 {
		t.Errorf("looked at %d files", checked)
	}
}

// unsafeComparison describes the unsafe comparison of a credential in n, or returns "" if there is
// none.
func unsafeComparison(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if (n.Op == token.EQL || n.Op == token.NEQ) && !isConstant(n.X) && !isConstant(n.Y) && (isCredential(n.X) || isCredential(n.Y)) {
			return fmt.Sprintf("%s %v %s", dottedName(n.X), n.Op, dottedName(n.Y))
		}
	case *ast.CallExpr:
		for _, arg := range n.Args {
			if variableTimeFunc.MatchString(dottedName(n.Fun)) && isCredential(arg) {
				return fmt.Sprintf("%s(… %s …)", dottedName(n.Fun), dottedName(arg))
			}
		}
	}
	return ""
}

// notCredentials lists the errors and constants whose names only look like those of credentials.
var notCredentials = []string{
	"message.ErrToken", "namespace.Token", "auth.NeedsToken", "message.ConnectionToken", "ConnectionToken", "RegisteredToken",
	"errNoAPIKey", "kong.FlagValueToken",
}

func isCredential(e ast.Expr) bool {
	name := dottedName(e)
	return !slices.Contains(notCredentials, name) && credentialName.MatchString(name[strings.LastIndexByte(name, '.')+1:])
}

// isConstant reports whether an expression is a literal, a function call, nil or none.
func isConstant(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit, *ast.CompositeLit, *ast.CallExpr:
		return true
	case *ast.Ident:
		return e.Name == "nil" || e.Name == "none"
	}
	return false
}

// dottedName returns the dotted name in an expression, without indexes and arguments.
func dottedName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return dottedName(e.X) + "." + e.Sel.Name
	case *ast.IndexExpr:
		return dottedName(e.X)
	case *ast.SliceExpr:
		return dottedName(e.X)
	case *ast.CallExpr:
		return dottedName(e.Fun)
	}
	return ""
}

// Every test that docs/operate/security.md names exists.
func TestTestsNamedInSecurityDocExist(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile(filepath.Join("docs", "operate", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	existing := declaredTests(t, ".")
	named := regexp.MustCompile("`((?:Test|Fuzz)\\w+)`?").FindAllStringSubmatch(string(doc), -1)
	for _, name := range named {
		if !existing[name[1]] {
			t.Errorf("docs/operate/security.md names %s, which does not exist", name[1])
		}
	}
	if len(named) < 30 {
		t.Errorf("docs/operate/security.md names %d tests, want more", len(named))
	}
}

// declaredTests returns the names of all tests and fuzz tests below a folder.
func declaredTests(t *testing.T, folder string) map[string]bool {
	t.Helper()
	existing := map[string]bool{}
	declared := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	err := filepath.WalkDir(folder, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, found := range declared.FindAllStringSubmatch(string(source), -1) {
			existing[found[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return existing
}

// Each promise in docs/operate/security.md names a test that tries to break it. The checklist is
// exempt, because it contains only advice.
func TestEverySecurityClaimNamesATest(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile(filepath.Join("docs", "operate", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, promises, found := strings.Cut(string(doc), "\n## Traps\n")
	if !found {
		t.Fatal("docs/operate/security.md has no traps after its checklist")
	}
	for _, claim := range untestedClaims(promises) {
		t.Errorf("docs/operate/security.md says %q and names no test of its own for that", claim)
	}
	const sample = "- Users cannot push. They may read.\n  <!-- `TestA` -->\n- It never ends, and only I know.\n\nOnly a. Only b.\n<!-- `TestA` -->\n"
	if got := untestedClaims(sample); len(got) != 2 || got[0] != "It never ends, and only I know" || got[1] != "Only b" {
		t.Errorf("untestedClaims(%q) = %q, want the sentence without a test, and the second of two with one", sample, got)
	}
}

var (
	absoluteWord = regexp.MustCompile(`(?i)\b(cannot|only|never)\b`)
	blockEnd     = regexp.MustCompile(`\n\n|\n(?:- )`)
	htmlComment  = regexp.MustCompile(`(?s)<!--.*?-->`)
	namedTest    = regexp.MustCompile("`(?:Test|Fuzz)\\w+`")
	sentenceEnd  = regexp.MustCompile(`[.:]\s+|\.$`)
)

// untestedClaims returns the sentences of a page that say "cannot", "only" or "never" and have no
// test. A paragraph or list item must name one test for each such sentence.
func untestedClaims(page string) (claims []string) {
	for _, block := range blockEnd.Split(page, -1) {
		tests := len(namedTest.FindAllString(block, -1))
		text := strings.TrimSpace(htmlComment.ReplaceAllString(block, ""))
		for _, sentence := range sentenceEnd.Split(text, -1) {
			if !absoluteWord.MatchString(sentence) {
				continue
			}
			tests--
			if tests < 0 {
				claims = append(claims, strings.TrimPrefix(sentence, "- "))
			}
		}
	}
	return claims
}
