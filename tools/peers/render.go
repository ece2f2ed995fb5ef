package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"gopush/tools/generated"
)

// render writes the results in the folder dir into the manual, the README and its picture.
func render(root, dir string) error {
	all, err := loadAll(dir)
	if err != nil {
		return err
	}
	var sdks workloadResult
	if err := read(dir, sdksID, &sdks); err != nil {
		return err
	}
	if err := renderReadme(root, dir, all); err != nil {
		return err
	}
	return generated.Update(filepath.Join(root, generated.Page), map[string]string{
		"headline": all.tableOfAll(headlineRows()),
		"private":  all.tableOfPrivate(),
		"summary":  all.tableOfBest(summaryRows()),
		"stores":   all.tableOfAll(storeRows()),
		"cluster":  all.tableOfAll(clusterRows()),
		"machine":  describeMachines(all),
		sdksID:     formatSDKs(&sdks),
	})
}

// loadAll reads the outcomes of all workloads. A workload that was not measured has an empty one.
func loadAll(dir string) (results, error) {
	outcomes := results{}
	for _, w := range workloads() {
		outcomes[w.id] = &workloadResult{}
		if err := read(dir, w.id, outcomes[w.id]); err != nil {
			return nil, err
		}
	}
	return outcomes, nil
}

// describeMachines describes the date, machine and versions with which most workloads were
// measured. For the other workloads it lists only the differences.
func describeMachines(outcomes results) string {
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
