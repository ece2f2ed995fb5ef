//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopush/tools/generated"
)

// tableRounds is how often each figure of a costTable is measured, each time with a new store.
const tableRounds = 3

// A costTable is a table of the manual that shows the CPU time of some operations.
type costTable struct {
	stores []string
	rows   []measurement // the rows that format needs
	format func(costs) [][]string
}

// A measurement names one of the rows that a load prints.
type measurement struct{ load, row string }

// A cost is the CPU time of one operation, in milliseconds.
type cost struct{ nodes, store float64 }

// costs holds the results of all rounds, for each store and measurement.
type costs map[costID][]cost

type costID struct {
	store string
	measurement
}

func (c costs) add(store string, m measurement, onNodes, onStore time.Duration) {
	id := costID{store, m}
	c[id] = append(c[id], cost{onNodes.Seconds() * 1000, onStore.Seconds() * 1000})
}

// median returns the median cost of a measurement for the nodes and for the store.
func (c costs) median(store string, m measurement) cost {
	var onNodes, onStore []float64
	for _, round := range c[costID{store, m}] {
		onNodes, onStore = append(onNodes, round.nodes), append(onStore, round.store)
	}
	return cost{generated.Median(onNodes), generated.Median(onStore)}
}

// savedRows returns the costs by their store, load and row.
func (c costs) savedRows() map[string]savedRow {
	rows := map[string]savedRow{}
	for id, rounds := range c {
		median := c.median(id.store, id.measurement)
		row := savedRow{"CPU time (ms)", map[string]float64{"nodes": median.nodes, "store": median.store}, map[string][]float64{}}
		for _, round := range rounds {
			row.Rounds["nodes"] = append(row.Rounds["nodes"], round.nodes)
			row.Rounds["store"] = append(row.Rounds["store"], round.store)
		}
		rows[id.store+", "+id.load+", "+id.row] = row
	}
	return rows
}

// sqlTableName names the generated part of the manual that has the sqlTable.
const sqlTableName = "sql"

// sqlTable compares the database's work for gopush with its work for a plain table.
func sqlTable() costTable {
	const plainFew, plainMany, few, many = "table:256:15", "table:128:980", "costs:512:15", "costs:128:980"
	operations := []struct {
		label         string
		plain, gopush measurement
	}{
		{"A repeated visit, with 15 unread messages", measurement{plainFew, "table: open a page"}, measurement{few, "open it again"}},
		{"A repeated visit, with 980 unread messages", measurement{plainMany, "table: open a page"}, measurement{many, "open it again"}},
		{"A first visit, with 15 unread messages", measurement{}, measurement{few, "open a page"}},
		{"A first visit, with 980 unread messages", measurement{}, measurement{many, "open a page"}},
		{"A notification, with 980 unread messages", measurement{plainMany, "table: notification"}, measurement{many, "notification"}},
		{"A click, with 980 unread messages", measurement{plainMany, "table: click"}, measurement{many, "click"}},
	}

	t := costTable{stores: []string{"postgres"}}
	for _, op := range operations {
		t.rows = append(t.rows, op.gopush)
		if op.plain.row != "" {
			t.rows = append(t.rows, op.plain)
		}
	}
	t.format = func(c costs) [][]string {
		rows := [][]string{{"Operation", "PostgreSQL with a plain table", "PostgreSQL with gopush", "Ratio", "The node"}}
		for _, op := range operations {
			gopush := c.median("postgres", op.gopush)
			plain, ratio := "not measured", "–"
			if op.plain.row != "" {
				base := c.median("postgres", op.plain).store
				plain, ratio = formatMillis(base), generated.Number(gopush.store/base, 1)
			}
			rows = append(rows, []string{op.label, plain, formatMillis(gopush.store), ratio, formatMillis(gopush.nodes)})
		}
		return rows
	}
	return t
}

// formatMillis rounds a figure to about two significant digits.
func formatMillis(figure float64) string {
	if figure < 0.995 {
		return generated.Number(figure, 2)
	}
	return round(figure)
}

// extraArguments returns the flags and loads of a command line that would change the conditions of
// a costTable. The manual states those conditions beside the table, so they must stay the same.
func extraArguments(flags *flag.FlagSet) []string {
	var extra []string
	flags.Visit(func(f *flag.Flag) {
		if f.Name != "table" && f.Name != "gopush" {
			extra = append(extra, "-"+f.Name)
		}
	})
	return append(extra, flags.Args()...)
}

// loads returns the loads that the table needs. Each measures only the rows of the table.
func (t costTable) loads() ([]load, error) {
	var names []string
	patterns := map[string][]string{}
	for _, m := range t.rows {
		if m.load != "" && !slices.Contains(names, m.load) {
			names = append(names, m.load)
		}
		patterns[m.load] = append(patterns[m.load], "^"+regexp.QuoteMeta(m.row)+"$")
	}

	loads, err := parseLoads(names)
	for i, l := range loads {
		loads[i].rows = regexp.MustCompile(strings.Join(patterns[l.name], "|"))
	}
	return loads, err
}

// publish measures a binary, and writes the table.
func (t costTable) publish(ctx context.Context, binary string, opts options) error {
	loads, err := t.loads()
	if err != nil {
		return err
	}

	results, version := costs{}, ""
	opts.costs = results
	for range tableRounds {
		for _, store := range t.stores {
			if version, err = runLoads(ctx, binary, store, opts, loads); err != nil {
				return fmt.Errorf("%s with %s: %w", binary, store, err)
			}
			for _, m := range t.rows {
				if len(results[costID{store, m}]) == 0 {
					return fmt.Errorf("the load %s has no row %q", m.load, m.row)
				}
			}
		}
	}
	return publishTable(opts.table, version, generated.Table(t.format(results)), results.savedRows())
}
