package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"gopush/internal/store/pg"
)

func TestWhichFailuresSuggestANewTerm(t *testing.T) {
	t.Parallel()
	const noSchema, noTable, noFunction, divisionByZero = "3F000", "42P01", "42883", "22012"
	for _, row := range []struct {
		name, code      string
		isChecked, want bool
	}{
		{"the check refuses the term", codeTermOver, false, true},
		{"the schema is gone", noSchema, false, true},
		{"a table is gone", noTable, false, true},
		{"a function is gone", noFunction, false, true},
		{"a later statement lacks its table", noTable, true, false},
		{"an ID is in use", pg.CodeNotUnique, true, true},
		{"another error", divisionByZero, false, false},
	} {
		if got := suggestsNewTerm(&pgconn.PgError{Code: row.code}, row.isChecked); got != row.want {
			t.Errorf("%s: suggestsNewTerm() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestWhichTransactionsCheckTheTermThemselves(t *testing.T) {
	t.Parallel()
	plain, checking := pg.Statement{SQL: "SELECT 1"}, pg.Statement{SQL: "SELECT 1" + withTermCheck}
	for _, row := range []struct {
		name       string
		mode       pg.Mode
		statements []pg.Statement
		want       bool
	}{
		{"an empty commit", pg.Durable, nil, true},
		{"an empty read", pg.ReadOnly, nil, false},
		{"a plain write", pg.Durable, []pg.Statement{plain}, false},
		{"a read with the suffix", pg.ReadOnly, []pg.Statement{checking, plain}, true},
	} {
		if got := beginsWithTermCheck(row.mode, row.statements); got != row.want {
			t.Errorf("%s: beginsWithTermCheck() = %t, want %t", row.name, got, row.want)
		}
	}
}
