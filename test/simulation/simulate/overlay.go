package main

import (
	"embed"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// knownVersions lists the versions of Go on which the edits were tried. Before you add one, check
// that two runs of a seed print the same trace.
var knownVersions = []string{"go1.27"}

// additions has the code that the edits call.
//
//go:embed patch
var additions embed.FS

// An edit replaces an anchor, which must occur exactly once in a file of Go's standard library. In
// the replacement, "@" stands for the anchor.
type edit struct{ file, anchor, replacement string }

var edits = []edit{
	// A goroutine belongs to the process that has started it, or has set its timer.
	{"runtime/runtime2.go", "// profiler labels", "@\nprocess any"},
	{"runtime/proc.go", "newg.labels = mp.curg.labels", "@; newg.process = mp.curg.process"},
	{"runtime/proc.go", "gp.labels = nil", "@; gp.process = nil"},
	{"time/sleep.go", "func AfterFunc(d Duration, f func()) *Timer {", "@ f = inCurrentProcess(f)"},

	// The simulation can stop a goroutine whenever it wakes up or reads the clock.
	{"runtime/proc.go", "mcall(park_m)", "@; if isIdleInSynctest[reason] { simulationYield() }"},
	{"runtime/time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {", "@ simulationYield()"},

	// The seed determines random numbers, and the order of maps, cases, timers and goroutines.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "clear(seed[:]); @"},
	{"runtime/rand.go", "func rand() uint64 {", "@ if simulationDraws() { return simulationRandom() }"},
	{"runtime/select.go", "cheaprandn(", "randn("},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = rand32()"},
	{"runtime/proc.go", "randomizeScheduler && next && randn(2) == 0", "simulation.isRunning && next && (gp.bubble == nil || simulationRandom()&1 == 0)"},

	// Real time preempts no goroutine, and affects the fairness of neither queues nor mutexes.
	{"runtime/proc.go", "func retake(now int64) uint32 {", "@ if simulation.isRunning { return 0 }"},
	{"runtime/proc.go", "pp.schedtick%61 == 0", "!simulation.isRunning && @"},
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {", "@ if b := getg().bubble; b != nil { return b.now }"},

	// A full local queue would reorder its goroutines, and the runtime's own goroutines, which wake up
	// in real time, decide when it is full.
	{"runtime/proc.go", "if t-h < uint32(len(pp.runq)) {", "if simulation.isRunning { simulationEnqueue(gp); return }; @"},

	// The order in which a context cancels its children does not depend on their addresses.
	{"context/context.go", "children map[canceler]struct{}", "children map[canceler]uint64"},
	{"context/context.go", "make(map[canceler]struct{})", "make(map[canceler]uint64)"},
	{"context/context.go", "p.children[child] = struct{}{}", "p.children[child] = lastChild.Add(1)"},
	{"context/context.go", "child := range c.children", "_, child := range oldestFirst(c.children)"},

	// A select statement starts its timers in the order in which it locks their channels. That order
	// depends on the age of the channels instead of their addresses.
	{"runtime/chan.go", "// element type", "@\nnumber uintptr"},
	{"runtime/chan.go", "c.elemsize = uint16(elem.Size_)", "@; c.number = atomic.Xadduintptr(&simulation.channels, 1)"},
	{"runtime/select.go", "return uintptr(unsafe.Pointer(c))", "return c.number"},
}

// A toolchain is an installation of Go, as "go env -json" describes it.
type toolchain struct {
	Root    string `json:"GOROOT"`
	Version string `json:"GOVERSION"`
}

// patch returns the text of each file that the simulation changes or adds, by its path. It fails if
// the toolchain is unknown.
func (t toolchain) patch() (map[string]string, error) {
	const advice = "select another Go with GO=/path/to/go, or adapt test/simulation/simulate/overlay.go"
	release, _, _ := strings.Cut(t.Version, " ")
	if !slices.Contains(knownVersions, version.Lang(release)) {
		return nil, fmt.Errorf("the simulation patches Go's runtime, and knows %s, but not %s: %s",
			strings.Join(knownVersions, " and "), t.Version, advice)
	}

	texts := map[string]string{}
	for _, e := range edits {
		path := filepath.Join(t.Root, "src", e.file)
		if texts[path] == "" {
			original, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			texts[path] = string(original)
		}
		if n := strings.Count(texts[path], e.anchor); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times instead of once: %s", path, e.anchor, n, advice)
		}
		texts[path] = strings.Replace(texts[path], e.anchor, strings.ReplaceAll(e.replacement, "@", e.anchor), 1)
	}

	for name, path := range map[string]string{
		"runtime": filepath.Join(t.Root, "src/runtime/simulation.go"),
		"time":    filepath.Join(t.Root, "src/time/simulation.go"),
		"context": filepath.Join(t.Root, "src/context/simulation.go"),
		"kernel":  "test/simulation/kernel/unpatched.go",
	} {
		text, err := additions.ReadFile("patch/" + name + ".go.txt")
		if err != nil {
			return nil, err
		}
		texts[path] = string(text)
	}
	return texts, nil
}

// writeOverlay writes the texts into dir, and returns the file for the flag -overlay of "go build".
// The original files do not change.
func writeOverlay(dir string, texts map[string]string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}

	copies := map[string]string{}
	for path, text := range texts {
		// The suffix hides the copy from "go vet ./..." and from formatters.
		copies[path] = filepath.Join(dir, filepath.Base(filepath.Dir(path))+"-"+filepath.Base(path)+".txt")
		if err := os.WriteFile(copies[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}

	index, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, index, 0o644)
}
