package main

import (
	"context"
	"strings"
	"testing"

	"gopush/internal/store"
)

func TestDatabaseWithoutFindingsHasNoLimits(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	report := databaseReport{w: &out}
	err := report.check(t.Context(), "store", func(context.Context) ([]store.Finding, error) { return nil, nil })
	if want := "The store works, and no weaker guarantee was found.\n"; out.String() != want || err != nil {
		t.Errorf("the report is %q, %v; want %q", &out, err, want)
	}
}
