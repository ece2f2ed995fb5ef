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
	page   string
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

// costTables returns the tables by the names of their generated parts.
func costTables() map[string]costTable {
	return map[string]costTable{"inboxes": inboxTable(), "sql": sqlTable(), "campaign": campaignTable()}
}

func inboxTable() costTable {
	// A notification is cheap, so it needs many users to outweigh the node's background work.
	const manyUsers, manyMessages = "costs:2000:10", "costs:128:980"
	operations := []struct {
		label string
		measurement
	}{
		{"A plain stored push, without TLS", measurement{"", unitRow}},
		{"A push as the SDKs send it, to `/backend`", measurement{"pushes:3000", "package's push"}},
		{"A notification to an open page, with its push and `wake_after=0`", measurement{manyUsers, "notification without a deadline"}},
		{"The same with a wake-up, if the user does not look and has no phone", measurement{manyUsers, "notification"}},
		{"A click, which marks a message as read", measurement{manyMessages, "click"}},
		{"Opening a page for the first time, including the TLS handshake", measurement{manyMessages, "open a page"}},
		{"Opening a page again, when the node remembers the key's IDs", measurement{manyMessages, "open it again"}},
	}

	t := costTable{page: generated.SummaryPage, stores: []string{"pebble", "redis", "postgres"}}
	for _, op := range operations {
		t.rows = append(t.rows, op.measurement)
	}
	t.format = func(c costs) [][]string {
		rows := [][]string{{"Operation", "Embedded", "Redis", "PostgreSQL"}}
		for _, op := range operations {
			cells := []string{op.label}
			for _, store := range t.stores {
				median := c.median(store, op.measurement)
				cells = append(cells, formatMillis(median.nodes+median.store))
			}
			rows = append(rows, cells)
		}
		return rows
	}
	return t
}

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
		{"A notification, with 980 unread messages", measurement{plainMany, "table: notification"}, measurement{many, "notification without a deadline"}},
		{"A click, with 980 unread messages", measurement{plainMany, "table: click"}, measurement{many, "click"}},
	}

	t := costTable{page: generated.SummaryPage, stores: []string{"postgres"}}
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

func campaignTable() costTable {
	phone := measurement{"campaign:4000", "push and notify a phone"}
	titles := map[string]string{"pebble": "Embedded", "redis": "Redis", "postgres": "PostgreSQL"}

	t := costTable{page: generated.SummaryPage, stores: []string{"pebble", "redis", "postgres"}, rows: []measurement{phone}}
	t.format = func(c costs) [][]string {
		rows := [][]string{{"Store", "Leader, for each phone (ms)", "Store, for each phone (ms)", "A million phones, with one core each"}}
		for _, store := range t.stores {
			median := c.median(store, phone)
			onStore := formatMillis(median.store)
			if store == "pebble" {
				onStore = "included in the leader's"
			}
			// The leader and the store work concurrently, so the slower one sets the time.
			million := time.Duration(max(median.nodes, median.store)*1e6) * time.Millisecond
			rows = append(rows, []string{titles[store], formatMillis(median.nodes), onStore, fmt.Sprintf("%.0f minutes", million.Minutes())})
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

// measure measures a binary, and returns the table followed by its conditions.
func (t costTable) measure(ctx context.Context, binary string, opts options) (string, error) {
	loads, err := t.loads()
	if err != nil {
		return "", err
	}

	results, version := costs{}, ""
	opts.costs = results
	for range tableRounds {
		for _, store := range t.stores {
			if version, err = runLoads(ctx, binary, store, opts, loads); err != nil {
				return "", fmt.Errorf("%s with %s: %w", binary, store, err)
			}
			for _, m := range t.rows {
				if len(results[costID{store, m}]) == 0 {
					return "", fmt.Errorf("the load %s has no row %q", m.load, m.row)
				}
			}
		}
	}
	return generated.Table(t.format(results)) + describeConditions(version), nil
}
