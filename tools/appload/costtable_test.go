//go:build linux

package main

import (
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"gopush/tools/generated"
)

func TestCostTablesShowMedians(t *testing.T) {
	t.Parallel()
	wantLines := map[string]string{
		"inboxes":  "| A click, which marks a message as read | 1.5 | 1.5 | 1.5 |",
		"sql":      "| A click, with 980 unread messages | 1.2 | 1.2 | 1.0 | 0.30 |",
		"campaign": "| Redis | 0.30 | 1.2 | 20 minutes |",
	}
	for name, table := range costTables() {
		results := costs{}
		for _, store := range table.stores {
			for _, m := range table.rows {
				for _, unit := range []time.Duration{900, 100, 300} {
					results.add(store, m, unit*time.Microsecond, 4*unit*time.Microsecond)
				}
			}
		}

		if got := generated.Table(table.format(results)); !strings.Contains(got, "\n"+wantLines[name]+"\n") {
			t.Errorf("the table %s lacks the line %q:\n%s", name, wantLines[name], got)
		}
	}
}

// A missing mark would otherwise be noticed only after minutes of measuring.
func TestCostTablesHaveAPlaceInTheManual(t *testing.T) {
	t.Parallel()
	for name, table := range costTables() {
		page, err := os.ReadFile("../../" + table.page)
		if err != nil || !strings.Contains(string(page), generated.Begin(name)) {
			t.Errorf("%s has no place for the table %s: %v", table.page, name, err)
		}
	}
}

func TestCostTableMeasuresOnlyItsRows(t *testing.T) {
	t.Parallel()
	table := costTable{rows: []measurement{{"", unitRow}, {"costs:8:1", "notification"}, {"pushes:9", "batch of one"}, {"costs:8:1", "click"}}}
	loads, err := table.loads()
	if err != nil || len(loads) != 2 {
		t.Fatalf("loads() = %v, %v, want two loads", loads, err)
	}

	for row, want := range map[string]bool{"notification": true, "click": true, "notification without a deadline": false, "batch of one": false} {
		if got := loads[0].rows.MatchString(row); got != want {
			t.Errorf("%s measures the row %q: %v, want %v", loads[0].name, row, got, want)
		}
	}
}

func TestCostTablesRefuseOtherConditions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"-gopush a,b -table sql":           "",
		"-table sql -nodes 3 costs:200:10": "-nodes costs:200:10",
	} {
		flags := flag.NewFlagSet("appload", flag.ContinueOnError)
		for _, name := range []string{"gopush", "table", "nodes"} {
			flags.String(name, "", "")
		}
		if err := flags.Parse(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}

		if got := strings.Join(extraArguments(flags), " "); got != want {
			t.Errorf("extraArguments(%q) = %q, want %q", line, got, want)
		}
	}
}
