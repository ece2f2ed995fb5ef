package repository_test

import (
	"cmp"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "gopush/"

// pkg is a parsed package, without its test files.
type pkg struct {
	path    string // relative to the module, such as internal/config
	fileset *token.FileSet
	files   []*ast.File
	imports []string // imports from this module, relative to the module
}

// short returns a package's name in the tables of this file, such as config for internal/config.
func short(path string) string { return strings.TrimPrefix(path, "internal/") }

// mayImport lists what the packages of each group may import, besides base, message and the packages
// of their own group. A name stands for a folder and all packages below it. The section "Folders"
// of docs/design.md explains the groups.
var mayImport = map[string]string{
	"base":      "wire/proxy",
	"message":   "",
	"namespace": "",
	"wire":      "",
	"peers":     "",
	"store":     "",
	"channel":   "store",
	"cluster":   "channel peers store wire",
	"gateway":   "channel namespace wire",
	"access":    "gateway namespace peers store",
	"web":       "access namespace sdk wire",
	"feature":   "access gateway namespace peers store web",
	"admin":     "access channel cluster/link feature gateway namespace peers store web wire",
	"actions":   "access feature gateway namespace store web",
	"protocol":  "access actions feature gateway namespace peers store web wire",
	"config":    "access/jwtkey namespace store/pg",
	"node":      "access admin channel actions cluster config feature gateway namespace peers protocol store web testkit/fault",
	"cli":       "client cluster/ring packaging wire",
	"testkit":   "client cluster/ring packaging cli",

	// These packages open what the settings name, and may import more than the rest of their group.
	"config/jwtkeys": "access/auth",
	"config/stores":  "access/fingerprints access/readers store",

	"gopushtest": "client config node",

	"packaging": "",
	"sdk":       "",

	"client": "wire",
	"cmd":    "admin client cluster/etcd cluster/ring web/profiles config feature node peers store cli",
	"test":   "bench/measure client cluster/ring testkit cli",
	"bench":  "cli cluster/ring config wire",

	// This benchmark measures the Go SDK.
	"bench/sdks": "client",

	// The simulation runs nodes inside its own process.
	"test/simulation":          "config feature/events node store",
	"test/simulation/database": "store",
}

// onlyImportedBy lists the packages that the rest of the product must not know, and the exceptions.
// Everything else uses them through an interface.
var onlyImportedBy = map[string]string{
	"store/memory":        "config/stores test/simulation/database",
	"store/pebble":        "config/stores node",
	"store/redis":         "config/stores node",
	"store/postgres":      "config/stores node cmd",
	"store/pg":            "store/postgres feature/outbox config node cmd",
	"cluster/etcd":        "cmd",
	"cluster/instore":     "node",
	"cluster/static":      "node",
	"cluster/zookeeper":   "node",
	"protocol/centrifuge": "protocol/centrifuge node",
}

// isBelow reports whether a package is in one of the folders, which are separated by spaces.
func isBelow(name, folders string) bool {
	return slices.ContainsFunc(strings.Fields(folders), func(folder string) bool {
		return name == folder || strings.HasPrefix(name, folder+"/")
	})
}

func TestImportsFollowTheRulesOfTheGroups(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		name := short(p.path)
		group, _, _ := strings.Cut(name, "/")
		allowed, known := mayImport[group]
		if name != group {
			allowed += " " + mayImport[name]
		}
		if !known {
			t.Errorf("%s is in no known group; put it into one of the folders in docs/design.md", p.path)
		}
		if strings.HasSuffix(name, "test") {
			allowed += " testkit" // a package such as registrytest, which only tests import
		}
		for _, imported := range p.imports {
			imported = short(imported)
			if known && !isBelow(imported, "base message "+group+" "+allowed) {
				t.Errorf("%s imports %s, but %s may import only base, message and %q", name, imported, group, allowed)
			}
			if users, limited := onlyImportedBy[imported]; limited && !isBelow(name, users) {
				t.Errorf("%s imports %s, which only %q may import", name, imported, users)
			}
		}
	}
}

// core lists the folders that a Comet server needs. See "The core" in docs/design.md.
const core = `protocol/gopushcluster access/auth access/jwtkey gateway cluster channel store
	message namespace peers wire base`

func TestCoreImportsNoFeature(t *testing.T) {
	t.Parallel()
	example := pkg{path: "examples/comet"}
	files, _ := filepath.Glob(example.path + "/*.go") // The pattern is valid.
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		example.add(parsed)
	}
	if len(example.imports) == 0 {
		t.Fatalf("found no imports in %s", example.path)
	}

	for _, p := range append([]pkg{example}, packages(t)...) {
		isForTests := strings.HasSuffix(p.path, "test") // such as storetest
		if isForTests || p.path != example.path && !isBelow(short(p.path), core) {
			continue
		}
		for _, imported := range p.imports {
			if !isBelow(short(imported), core) {
				t.Errorf("%s imports %s, which is not in the core; declare an interface with the methods that it needs", p.path, imported)
			}
		}
	}
}

// onlyNamedBy lists the names through which code could give a client access by itself, and the
// files and folders that may use them. A name that begins with a dot is any field or method.
var onlyNamedBy = map[string]string{
	// One procedure decides.
	"grant.New hooks.SubscribeRequest": "access/authority",
	".ShowsHistoryToConnection":        "access/authority",
	".Decide .DecideAnyProtocol":       "access/authority access/auth",
	".Affect":                          "access/authority message/grant",
	// These places hold credentials, so they describe clients.
	"grant.Request grant.NewRequest grant.Backend grant.Signed gateway.JoinAccess .JoinAccess .GrantRequest.IsServerSide": `access/authority
		message/grant actions gateway feature/notify/devices/credential.go feature/notify/audience/access.go
		protocol/redis/command/guard.go protocol/redis/command/keyring.go`,
	// These places verify credentials, or restore those that they have stored.
	"message.ConnectionToken message.HookAnswer message.BareHookAnswer message.KeyJWT message.RegisteredToken": `access/auth
		access/authority actions gateway/tokens_packed.go feature/notify/devices/credential.go
		feature/notify/audience/access.go protocol/redis/command/connection_commands.go`,
	// These places also serve admin listeners.
	"grant.ForBackend grant.OnBehalfOf": `access/authority feature/presence/route.go feature/inbox/notices_late.go
		feature/inbox/routes_receipts.go feature/inbox/routes_counts.go feature/positions/dismissals.go feature/positions/lasting.go
		protocol/durablestreams/durablestreams.go protocol/redis/step.go protocol/sse/handler.go`,
}

func TestOnlyTheAuthorityGrantsAccess(t *testing.T) {
	t.Parallel()
	inspectProduct(t, func(file string, node ast.Node) bool {
		if literal, ok := node.(*ast.CompositeLit); ok && isOneOf(literal.Type, "grant.Request") {
			t.Errorf("%s builds a grant.Request itself; call grant.NewRequest instead", file)
		}
		if _, ok := node.(*ast.SelectorExpr); !ok {
			return true
		}
		for names, places := range onlyNamedBy {
			if isOneOf(node, names) && !isBelow(file, places) {
				t.Errorf("%s uses %s; get a grant from package actions instead", file, types.ExprString(node.(ast.Expr)))
			}
		}
		return true
	})
}

const (
	// keyOperations return or change the data of a key, and take no grant. Subscriptions and
	// positions are not listed, because their functions require one.
	keyOperations = `.Range .ScanStream .RangeBatch .Backlog .ReadGroup .ReadGroupBatch .ReadPending .AutoClaim .Infos .CountSubscribers
		.Streams.Read .streams.Read .Streams.State .Streams.Stop .Presence.Members .Presence.Stats .Presence.Find`
	// withoutClients is the code that uses keys only for backends, or for the node itself.
	withoutClients = `feature/events feature/streams feature/versions feature/notify/wake feature/webhook web/messages.go
		protocol/centrifuge/serverapi protocol/gopushcluster/legacyrpc protocol/pusher/api_channels.go
		protocol/durablestreams/write.go feature/erasure feature/userdata`
	// belowAGrant is the code whose callers use a grant. For Redis commands, see requireGrants.
	// A live reader of a stream has a subscription.
	belowAGrant = `feature/notify/messages.go feature/notify/send/message.go
		feature/inbox/source.go feature/usergroups protocol/centrifuge/history.go
		protocol/redis/command protocol/durablestreams/reader.go`
)

func TestKeysAreUsedWithAGrant(t *testing.T) {
	t.Parallel()
	inspectProduct(t, func(file string, node ast.Node) bool {
		if _, isFile := node.(*ast.File); isFile {
			return isBelow(file, "actions feature protocol web") && !isBelow(file, withoutClients+" "+belowAGrant)
		}
		call, isCall := node.(*ast.CallExpr)
		if isCall && isOneOf(call.Fun, keyOperations) {
			t.Errorf("%s calls %s outside grant.Use", file, types.ExprString(call.Fun))
		}
		return !isCall || !isOneOf(call.Fun, "grant.Use")
	})
}

// inspectProduct calls ast.Inspect for each file, and passes the file's short name to visit.
func inspectProduct(t *testing.T, visit func(file string, node ast.Node) bool) {
	t.Helper()
	for _, p := range packages(t) {
		for _, f := range p.files {
			file := short(filepath.ToSlash(p.fileset.File(f.Pos()).Name()))
			ast.Inspect(f, func(node ast.Node) bool { return visit(file, node) })
		}
	}
}

// isOneOf reports whether node is a selector with one of the names, which are separated by spaces.
func isOneOf(node ast.Node, names string) bool {
	selector, ok := node.(*ast.SelectorExpr)
	if !ok || !strings.Contains(names, "."+selector.Sel.Name) {
		return false
	}
	text := types.ExprString(selector)
	return slices.ContainsFunc(strings.Fields(names), func(name string) bool {
		return text == name || name[0] == '.' && strings.HasSuffix(text, name)
	})
}

// A newcomer reads the listing of internal beside docs/design.md, so the listing must be short, and
// the page must explain each folder.
func TestDesignExplainsEveryFolder(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("docs/design.md")
	if err != nil {
		t.Fatal(err)
	}
	folders, err := os.ReadDir("internal")
	if err != nil {
		t.Fatal(err)
	}
	if len(folders) >= 20 {
		t.Errorf("internal has %d folders, want fewer than 20", len(folders))
	}
	for _, folder := range folders {
		if !strings.Contains(string(page), "\n| `"+folder.Name()+"` | ") {
			t.Errorf("docs/design.md has no row for the folder internal/%s", folder.Name())
		}
	}
}

func TestPackagesSayWhatTheyAreFor(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		documented := func(f *ast.File) bool { return f.Doc != nil }
		if !slices.ContainsFunc(p.files, documented) {
			t.Errorf("%s has no package comment", p.path)
		}
	}
}

func TestNoInit(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		for _, f := range p.files {
			for _, decl := range f.Decls {
				if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv == nil && fn.Name.Name == "init" {
					t.Errorf("%s has an init function; let the caller make what it needs", p.path)
				}
			}
		}
	}
}

// TestNoMutablePackageVariables finds package variables that hold mutable state: those that have no
// initial value, are created to be filled, or are assigned to by a function. Sentinel errors,
// tables and compiled regular expressions are allowed.
func TestNoMutablePackageVariables(t *testing.T) {
	t.Parallel()
	for _, p := range packages(t) {
		if p.path == "test/mutation/mutant" {
			continue // The conditions into which it is compiled cannot pass it an owner.
		}
		for _, name := range variables(p) {
			// These limit the lines of the process's log, and client.Subscribe has no other owner.
			if p.path == "client" && (name == "disconnectCauses" || name == "ackCauses") {
				continue
			}
			t.Errorf("%s: the package variable %s is state; give it an owner", p.path, name)
		}
		for _, name := range assigned(p) {
			t.Errorf("%s: a function assigns to the package variable %s; give it an owner", p.path, name)
		}
	}
}

// packages returns every package of the module, except directories that contain only tests. All
// tests share the result, so callers must not modify it.
func packages(t *testing.T) []pkg {
	t.Helper()
	all, err := parsePackages()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 3 {
		t.Fatalf("found %d packages: the walk is broken", len(all))
	}
	return all
}

// parsePackages parses the packages of the module once for all tests.
var parsePackages = sync.OnceValues(func() (all []pkg, err error) {
	byPath := map[string]*pkg{}
	fileset := token.NewFileSet()
	err = filepath.WalkDir(".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && skipped(file):
			return filepath.SkipDir
		case entry.IsDir() || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		parsed, err := parser.ParseFile(fileset, file, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := path.Dir(filepath.ToSlash(file))
		p := cmp.Or(byPath[dir], &pkg{path: dir, fileset: fileset})
		p.add(parsed)
		byPath[dir] = p
		return nil
	})
	for _, p := range byPath {
		all = append(all, *p)
	}
	return all, err
})

// skipped reports whether dir cannot contain packages of this module.
func skipped(dir string) bool {
	name := filepath.Base(dir)
	return name == "testdata" || name == "tools" || name == "sdk" || dir == "examples" || name == "bin" || name == "node_modules" ||
		name != "." && strings.HasPrefix(name, ".")
}

func (p *pkg) add(f *ast.File) {
	p.files = append(p.files, f)
	for _, spec := range f.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		ours, ok := strings.CutPrefix(imported, module)
		if ok && err == nil && !slices.Contains(p.imports, ours) {
			p.imports = append(p.imports, ours)
		}
	}
}

// variables returns the package variables whose declarations show that they are mutable state.
func variables(p pkg) (state []string) {
	for _, f := range p.files {
		for _, decl := range f.Decls {
			group, ok := decl.(*ast.GenDecl)
			if !ok || group.Tok != token.VAR {
				continue
			}
			for _, spec := range group.Specs {
				if v := spec.(*ast.ValueSpec); isState(v) && !embeds(group.Doc) && !embeds(v.Doc) {
					state = append(state, v.Names[0].Name)
				}
			}
		}
	}
	return state
}

// isState reports whether a variable has no initial value, or one that is useful only if it is
// modified.
func isState(v *ast.ValueSpec) bool {
	if len(v.Values) == 0 {
		return true
	}
	return slices.ContainsFunc(v.Values, func(value ast.Expr) bool {
		switch value := value.(type) {
		case *ast.CallExpr:
			name, ok := value.Fun.(*ast.Ident)
			return ok && (name.Name == "make" || name.Name == "new")
		case *ast.CompositeLit:
			kind, ok := value.Type.(*ast.SelectorExpr)
			return ok && slices.Contains([]string{"sync", "atomic"}, kind.X.(*ast.Ident).Name)
		}
		return false
	})
}

func embeds(doc *ast.CommentGroup) bool {
	return doc != nil && slices.ContainsFunc(doc.List, func(c *ast.Comment) bool {
		return strings.HasPrefix(c.Text, "//go:embed ")
	})
}

// assigned returns the package variables that a function of the package assigns to. It does not
// resolve imports, because they are not needed to identify the package's own variables.
func assigned(p pkg) (names []string) {
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	checker := types.Config{Importer: noImports{}, Error: func(error) {}}
	checked, _ := checker.Check(p.path, p.fileset, p.files, info)
	written := func(target ast.Expr) {
		if name := root(target); name != nil && checked.Scope() == parent(info.Uses[name]) {
			names = append(names, name.Name)
		}
	}
	for _, f := range p.files {
		ast.Inspect(f, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.AssignStmt:
				for _, target := range node.Lhs {
					written(target)
				}
			case *ast.IncDecStmt:
				written(node.X)
			}
			return true
		})
	}
	return names
}

// root returns the variable that an assignment to target changes, such as v in v.f[i] = x. It
// returns nil if there is no such named variable.
func root(target ast.Expr) *ast.Ident {
	switch target := target.(type) {
	case *ast.Ident:
		return target
	case *ast.IndexExpr:
		return root(target.X)
	case *ast.SelectorExpr:
		return root(target.X)
	case *ast.ParenExpr:
		return root(target.X)
	}
	return nil
}

func parent(o types.Object) *types.Scope {
	if o == nil {
		return nil
	}
	return o.Parent()
}

type noImports struct{}

func (noImports) Import(string) (*types.Package, error) { return nil, errors.New("not resolved") }
