package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gopush/internal/testkit/testenv"
)

func repositoryPackages(t *testing.T) folders {
	t.Helper()
	testenv.DisableCache()
	t.Chdir("../..")
	all, err := listPackages("go", "./...")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func expectInSets(t *testing.T, all, want folders, names ...string) {
	t.Helper()
	for _, name := range names {
		selected, err := all.selectSet(name)
		if err != nil {
			t.Fatal(err)
		}
		want = want.without(selected)
	}
	if len(want) > 0 {
		t.Errorf("the sets %q lack the packages %q", names, want)
	}
}

func TestListsNameExistingPackages(t *testing.T) {
	// Some packages have tests only for Linux. "make test-portable" hides those through GOFLAGS.
	t.Setenv("GOOS", "linux")
	t.Setenv("GOFLAGS", "")
	all := repositoryPackages(t)
	for _, pattern := range slices.Concat(foldersOf(testsOf(ciList+crowdList)), core, deferred, quickFirst, withServers, alone, sequential, shortenedByRace, raceFirst) {
		if len(all.only([]string{pattern})) == 0 {
			t.Errorf("%s matches no package with tests", pattern)
		}
	}
}

// "make test-all" must run the quick tests of each package, and later its other tests.
func TestStagesCoverEveryPackage(t *testing.T) {
	all := append(repositoryPackages(t), "test/new", "internal/new")
	expectInSets(t, all, all, "all")
	expectInSets(t, all, all, "servers", "alone", "race")
}

// A pattern of -skip applies to all packages, so a namesake of a listed test would run in no stage.
func TestCrowdsHaveNoNamesakes(t *testing.T) {
	crowds := testsOf(crowdList)
	for _, folder := range repositoryPackages(t).only(withServers) {
		files, err := filepath.Glob(folder + "/*_test.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, crowd := range crowds {
				if crowd.folder() != folder && bytes.Contains(source, []byte("func "+crowd.Name+"(")) {
					t.Errorf("%s has a test with the name of %v", file, crowd)
				}
			}
		}
	}
}

func TestQuickSetHasTheCoreAndEveryProtocol(t *testing.T) {
	core := folders{"internal/gateway", "internal/channel", "internal/node", "internal/cluster", "internal/store/pebble"}
	protocols := folders{"test/node", "test/clients", "test/redis", "test/pusher", "test/streams", "test/compat"}
	expectInSets(t, repositoryPackages(t), slices.Concat(core, protocols), quickSet)
}

func TestMistypedPackageIsAnError(t *testing.T) {
	if all, err := listPackages("go", ".", "./mistyped"); err == nil {
		t.Errorf("listPackages = %q, want an error", all)
	}
}
