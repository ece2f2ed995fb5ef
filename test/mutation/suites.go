//go:build unix

package main

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A suite is a set of tests of one package.
type suite struct {
	pkg string
	// names has tests or subtests. If it is nil, the suite has the tests that match the pattern.
	names   []string
	pattern string
	isSlow  bool     // the tests run even if they are slow or need servers
	reach   []string // the folders of the code that the tests can run
}

func (s suite) String() string {
	if s.isSlow {
		return s.pkg + " (slow)"
	}
	return s.pkg
}

// canReach reports whether the tests of s can run the code of c.
func (s suite) canReach(c condition) bool { return slices.Contains(s.reach, c.folder()) }

func (c condition) folder() string { return path.Dir(c.place) }

// withoutSwitches has the packages whose tests build their own programs, or run none of the
// product.
var withoutSwitches = []string{"test/mutation", "test/proof", "test/repository", "test/simulation", "internal/testkit"}

// planSuites returns the tests that CI runs. Its argument ciList is the text of test/ci.txt.
// The suites that are most likely to notice the drawn conditions come first, because a suite is not
// even compiled if it can reach no survivor.
func planSuites(m module, ciList string, drawn []condition) []suite {
	var own, endToEnd, others, slow []suite
	for _, pkg := range slices.Sorted(maps.Keys(m)) {
		s := suite{pkg: pkg, pattern: ".", reach: m.reachOf(pkg)}
		switch {
		case !m[pkg].hasTests():
		case slices.ContainsFunc(drawn, func(c condition) bool { return c.folder() == pkg }):
			own = append(own, s)
		case slices.Contains(s.reach, nodePackage):
			endToEnd = append(endToEnd, s)
		default:
			others = append(others, s)
		}
	}

	for line := range strings.Lines(ciList) {
		if fields := strings.Fields(line); len(fields) > 0 && !strings.HasPrefix(line, "#") {
			slow = append(slow, suite{pkg: fields[0], names: fields[1:], isSlow: true, reach: m.reachOf(fields[0])})
		}
	}

	return slices.DeleteFunc(slices.Concat(own, endToEnd, others, slow), func(s suite) bool {
		return slices.ContainsFunc(withoutSwitches, func(root string) bool { return isWithin(s.pkg, root) })
	})
}

// isWithin reports whether a folder is root or lies below it.
func isWithin(folder, root string) bool { return strings.HasPrefix(folder+"/", root+"/") }
