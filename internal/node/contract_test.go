package node

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/access/quota"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/testkit/contract"
	"gopush/internal/web"
)

// A new route, command or protocol needs a path in the contract test, which then checks every
// promise on it.
func TestEveryPublicEntryPointHasAPath(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, p := range contract.Paths() {
		listed = append(listed, p.Covers...)
	}
	for reason, entries := range contract.EntriesWithoutPath() {
		for _, entry := range entries {
			if slices.Contains(listed, entry) {
				t.Errorf("%q has a path, but is listed without one because %s", entry, reason)
			}
		}
		listed = append(listed, entries...)
	}
	entries := publicEntryPoints(t)
	for _, entry := range entries {
		if !slices.Contains(listed, entry) {
			t.Errorf("%q has no path; add one to internal/testkit/contract, or a reason to EntriesWithoutPath", entry)
		}
	}
	// This also notices when one of the searches below no longer finds anything.
	for _, entry := range listed {
		if !slices.Contains(entries, entry) {
			t.Errorf("internal/testkit/contract lists %q, which is no entry point", entry)
		}
	}
}

// publicEntryPoints returns a name for everything through which a client may get or store data.
func publicEntryPoints(t *testing.T) []string {
	t.Helper()
	n := openNode(t, "--store=memory")
	public := n.http[0].listener
	entries := slices.Concat(public.Protocols(), web.Public(web.Config{Streams: n.publicStreams(public)}).Routes())
	add := func(prefix string, names ...string) {
		for _, name := range names {
			entries = append(entries, prefix+name)
		}
	}
	add("Redis ", command.PublicCommands()...)
	centrifuge := parsePackage(t, "../protocol/centrifuge")
	add("Centrifuge ", jsonFields(centrifuge, "command")...)
	add("Centrifuge ", findStrings(centrifuge, `^gopush\.\w+$`)...)
	add("Pusher ", findStrings(parsePackage(t, "../protocol/pusher"), `\b(pusher|pusher_internal|gopush):[a-z_]+|^client-$`)...)
	for _, kind := range quota.Kinds() {
		add("stored ", string(kind))
	}
	for _, group := range []string{"protocol", "feature", "feature/notify"} {
		folders, err := os.ReadDir("../" + group)
		if err != nil {
			t.Fatal(err)
		}
		for _, folder := range folders {
			if folder.IsDir() && folder.Name() != "notify" {
				add("package "+group+"/", folder.Name())
			}
		}
	}
	slices.Sort(entries)
	return slices.Compact(entries)
}

// parsePackage returns all syntax nodes of the package in dir, without its tests.
func parsePackage(t *testing.T, dir string) (nodes []ast.Node) {
	t.Helper()
	names, _ := filepath.Glob(dir + "/*.go") // The pattern is valid.
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		nodes = slices.AppendSeq(nodes, ast.Preorder(file))
	}
	return nodes
}

// findStrings returns the matches of pattern in all string literals.
func findStrings(nodes []ast.Node, pattern string) (found []string) {
	re := regexp.MustCompile(pattern)
	for _, node := range nodes {
		if literal, ok := node.(*ast.BasicLit); ok {
			if text, err := strconv.Unquote(literal.Value); err == nil {
				found = append(found, re.FindAllString(text, -1)...)
			}
		}
	}
	return found
}

// jsonFields returns the JSON names of the fields of the named struct type.
func jsonFields(nodes []ast.Node, typeName string) (names []string) {
	for _, node := range nodes {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == typeName {
			for _, field := range spec.Type.(*ast.StructType).Fields.List {
				if field.Tag != nil {
					names = append(names, reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"))
				}
			}
		}
	}
	return names
}
