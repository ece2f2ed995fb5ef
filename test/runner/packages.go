package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// These lists say which stage tests a package, and in which order. Each entry is a folder of the
// repository, and "/..." includes its subfolders. A package that no list names is tested by "make
// test" and by the race detector of "make test-all".
var (
	// deferred has the packages that "make test" does not compile. "make test QUICK=all" and the
	// checks run their quick tests.
	deferred = []string{
		// Most tests of these packages need other programs or are slow.
		"test/backends", "test/browser", "test/cluster", "test/contract", "test/deploy", "test/docs",
		"test/limits", "test/links", "test/packages", "test/postgres", "test/proof/...", "test/simulation/...",
		"internal/cluster/etcd", "internal/cluster/instore", "internal/cluster/zookeeper",
		"internal/store/pg", "internal/store/postgres", "internal/store/redis", "internal/store/transfer",
		"internal/feature/outbox", "internal/feature/simulation",
		// These packages are tools and examples.
		"bench/...", "examples/...", "gopushtest", "internal/testkit/...", "internal/cli/...",
		"test/mutation", "test/runner",
		// These packages have the end-to-end tests of features.
		"test/admin", "test/apps",
		// These packages are expensive to compile and test, and are not part of the core.
		"cmd/gopush", "internal/cluster/link", "internal/config", "internal/protocol/redis/command",
	}

	// quickFirst lists the packages that the quick run tests first. End-to-end tests, which mostly
	// wait, alternate with tests that mostly compute.
	quickFirst = []string{
		"internal/gateway", "internal/store/pebble", "test/node", "bench/measure", "test/apps",
		"test/clients", "cmd/gopush", "test/admin", "internal/node", "test/access", "test/limits",
	}

	// core has the packages whose quick tests CI also runs with the race detector, longest first.
	// It lacks internal/node, for whose tests the detector would compile every feature and library.
	core = []string{
		"internal/gateway/...", "internal/store/pebble", "internal/cluster", "internal/channel",
		"internal/cluster/link", "internal/cluster/overlap", "internal/cluster/serving",
		"internal/store", "internal/store/memory", "internal/access/authority",
	}

	// withServers has the packages whose tests start servers, longest first. They run without the
	// race detector, which the tests of the other packages apply to the same code.
	withServers = []string{
		"test/cluster", "test/proof", "test/browser", "test/clients", "test/limits", "test/apps",
		"test/postgres", "test/docs", "test/contract", "test/node", "test/admin", "test/deploy",
		"test/redis", "test/compat", "cmd/gopush", "test/access", "test/backends", "test/pusher",
		"test/links", "test/packages", "bench/cmd/gopush-bench", "bench/width",
	}

	// alone is like withServers, but no other package may run at the same time. The conformance
	// suite of Durable Streams checks expiry times to within half a second.
	alone = []string{"test/streams"}

	// sequential has the packages that start no goroutines, so they do not need the race detector.
	sequential = []string{
		"test/repository", "internal/config", "internal/cluster/ring", "internal/namespace",
		"internal/cli/centrifugo", "internal/wire/...",
	}

	// shortenedByRace has the packages that run fewer rounds with the race detector. They also run
	// without it.
	shortenedByRace = []string{"internal/store/pebble"}

	// raceFirst lists the packages that the run with the race detector tests first, so that they do
	// not delay the end of the run. The tests of the registries mostly wait, so they alternate with
	// others.
	raceFirst = []string{
		"internal/cluster/instore", "internal/gateway", "internal/cluster/zookeeper",
		"internal/store/pebble", "internal/cluster/etcd", "internal/store/redis",
		"internal/store/postgres", "internal/store/transfer", "bench/measure",
	}
)

// folders is a list of packages, each named by its folder in the repository.
type folders []string

// listPackages returns the packages with tests that match patterns such as "./...". It fails if a
// pattern matches none.
func listPackages(goCommand string, patterns ...string) (all folders, err error) {
	for _, pattern := range patterns {
		matches, err := listMatches(goCommand, pattern)
		if err != nil {
			return nil, err
		}
		all = append(all, matches.without(all)...)
	}
	return all, nil
}

func listMatches(goCommand, pattern string) (all folders, err error) {
	const format = "{{if or .TestGoFiles .XTestGoFiles}}.{{slice .ImportPath (len .Module.Path)}}{{end}}"
	cmd := exec.Command(goCommand, "list", "-e", "-find", "-f", format, pattern)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages: %w", err)
	}
	for path := range strings.FieldsSeq(string(out)) {
		all = append(all, strings.TrimPrefix(path, "./"))
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no package with tests matches %q", pattern)
	}
	return all, nil
}

// These values of the flag -packages do more than to select packages.
const (
	quickSet   = "quick"   // The report of "make test" counts the other packages.
	ciSet      = "ci"      // Only the tests of ci.txt run.
	serversSet = "servers" // The tests of crowds.txt are left out.
	crowdsSet  = "crowds"  // Only the tests of crowds.txt run.
)

// selectSet returns the packages that a value of the flag -packages stands for, in the order in
// which their tests begin.
func (f folders) selectSet(name string) (folders, error) {
	switch name {
	case quickSet:
		return f.beginningWith(quickFirst).without(deferred), nil
	case "all":
		return f.beginningWith(quickFirst), nil
	case ciSet:
		return f.only(foldersOf(testsOf(ciList))), nil
	case "core":
		return f.only(core), nil
	case serversSet:
		return f.only(slices.Concat(withServers, shortenedByRace, sequential)), nil
	case crowdsSet:
		return f.only(foldersOf(testsOf(crowdList))), nil
	case "alone":
		return f.only(alone), nil
	case "race":
		return f.beginningWith(raceFirst).without(slices.Concat(withServers, alone, sequential)), nil
	case "shortened":
		return f.only(shortenedByRace), nil
	}
	return nil, fmt.Errorf("no set of packages is named %q", name)
}

// only returns the packages that match a pattern, in the order of the patterns.
func (f folders) only(patterns []string) (found folders) {
	for _, pattern := range patterns {
		root, hasSubfolders := strings.CutSuffix(pattern, "/...")
		for _, folder := range f {
			if folder == root || hasSubfolders && strings.HasPrefix(folder, root+"/") {
				found = append(found, folder)
			}
		}
	}
	return found
}

// without returns the packages that match no pattern.
func (f folders) without(patterns []string) folders {
	excluded := f.only(patterns)
	return slices.DeleteFunc(slices.Clone(f), func(folder string) bool { return slices.Contains(excluded, folder) })
}

// beginningWith returns all packages, with those that match a pattern in front.
func (f folders) beginningWith(patterns []string) folders {
	return append(f.only(patterns), f.without(patterns)...)
}

// arguments returns the packages in the form that the go command takes.
func (f folders) arguments() (args []string) {
	for _, folder := range f {
		args = append(args, "./"+folder)
	}
	return args
}
