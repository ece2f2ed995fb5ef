package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The pages with generated parts, relative to the root of the repository.
const (
	summaryPage = "docs/internals/benchmarks.md"
	resultsPage = "bench/README.md"
)

// endMark ends a generated part of a page. All text outside these parts is written by hand.
const endMark = "<!-- end -->"

// beginMark returns the line that begins the generated part with the given name.
func beginMark(name string) string { return "<!-- generated: " + name + " -->\n" }

// render writes the summary and the plots into the manual, and the table of each load into
// resultsPage.
func render(root, results string) error {
	outcomes, err := loadAll(results)
	if err != nil {
		return err
	}
	tables := map[string]string{}
	for _, s := range sections() {
		tables[s.id] = s.table(outcomes) + "\n" + s.commands(outcomes)
		if s.plot == "" {
			continue
		}
		if err := s.draw(filepath.Join(root, "docs", "internals", "plots"), outcomes); err != nil {
			return err
		}
	}
	if err := updatePage(filepath.Join(root, resultsPage), tables); err != nil {
		return err
	}
	parts := map[string]string{"summary": summary(outcomes), "machine": describeMachines(outcomes)}
	return updatePage(filepath.Join(root, summaryPage), parts)
}

// updatePage replaces the generated parts of file, which are given by their names.
func updatePage(file string, parts map[string]string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	page := string(text)
	for name, part := range parts {
		if page, err = replaceGenerated(page, beginMark(name), part); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return os.WriteFile(file, []byte(page), 0o644)
}

// loadAll reads the outcomes of all workloads. A workload that was not measured has an empty one.
func loadAll(results string) (map[string]*workloadResult, error) {
	outcomes := map[string]*workloadResult{}
	for _, w := range workloads() {
		outcomes[w.id] = &workloadResult{}
		if err := load(results, w.id, outcomes[w.id]); err != nil {
			return nil, err
		}
	}
	return outcomes, nil
}

// describeMachines describes the date, machine and versions with which most workloads were
// measured. For the other workloads it lists only the differences.
func describeMachines(outcomes map[string]*workloadResult) string {
	type group struct{ facts, ids []string }
	var groups []group
	for _, w := range workloads() {
		if len(outcomes[w.id].Series) == 0 {
			continue
		}
		facts := outcomes[w.id].Machine.facts()
		i := slices.IndexFunc(groups, func(g group) bool { return slices.Equal(g.facts, facts) })
		if i < 0 {
			i, groups = len(groups), append(groups, group{facts: facts})
		}
		groups[i].ids = append(groups[i].ids, w.id)
	}
	if len(groups) == 0 {
		return "Nothing was measured.\n"
	}
	slices.SortStableFunc(groups, func(a, b group) int { return len(b.ids) - len(a.ids) })
	text := outcomes[groups[0].ids[0]].Machine.String()
	for _, g := range groups[1:] {
		differences := slices.DeleteFunc(g.facts, func(fact string) bool { return slices.Contains(groups[0].facts, fact) })
		if len(differences) > 0 {
			text += fmt.Sprintf("- Measured separately (%s): `%s`.\n", strings.Join(differences, ", "), strings.Join(g.ids, "`, `"))
		}
	}
	return text
}

// replaceGenerated replaces the text between the mark begin and the next end mark of page by
// results.
func replaceGenerated(page, begin, results string) (string, error) {
	before, rest, found := strings.Cut(page, begin)
	_, after, ended := strings.Cut(rest, endMark)
	if !found || !ended {
		return "", fmt.Errorf("the marks %q and %q are missing; put them where the results belong", strings.TrimSpace(begin), endMark)
	}
	return before + begin + "\n" + strings.Trim(results, "\n") + "\n\n" + endMark + after, nil
}
