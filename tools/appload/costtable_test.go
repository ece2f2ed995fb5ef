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

func TestCostTableShowsMedians(t *testing.T) {
	t.Parallel()
	table, results := sqlTable(), costs{}
	for _, m := range table.rows {
		for _, unit := range []time.Duration{900, 100, 300} {
			results.add("postgres", m, unit*time.Microsecond, 4*unit*time.Microsecond)
		}
	}

	const want = "\n| A click, with 980 unread messages | 1.2 | 1.2 | 1.0 | 0.30 |\n"
	if got := generated.Table(table.format(results)); !strings.Contains(got, want) {
		t.Errorf("the table lacks the line %q:\n%s", want, got)
	}
}

// A missing mark would otherwise be noticed only after minutes of measuring.
func TestTablesHaveAPlaceInTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../" + generated.Page)
	for _, name := range []string{sqlTableName, "tls", "pages", "pages-h2", "room", "room-equal"} {
		if !strings.Contains(string(page), generated.Begin(name)) {
			t.Errorf("%s has no place for the table %s: %v", generated.Page, name, err)
		}
	}
}

func TestCostTableMeasuresOnlyItsRows(t *testing.T) {
	t.Parallel()
	table := costTable{rows: []measurement{{"", unitRow}, {"costs:8:1", "notification"}, {"table:9", "table: click"}, {"costs:8:1", "click"}}}
	loads, err := table.loads()
	if err != nil || len(loads) != 2 {
		t.Fatalf("loads() = %v, %v, want two loads", loads, err)
	}

	for row, want := range map[string]bool{"notification": true, "click": true, "table: click": false} {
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
