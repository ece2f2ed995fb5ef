package command

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// docs/features/redis.md must list every command, supported or refused. A subcommand must appear
// in the table row of its command.
func TestEveryCommandIsInTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/features/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\|.*`).FindAllString(string(page), -1)
	has := func(names []string) bool {
		for _, row := range rows {
			if containsWords(row, names) {
				return true
			}
		}
		return false
	}
	_, commands := newTable()
	for _, c := range commands {
		names := strings.Split(strings.ToUpper(c.fullName), "|")
		if !has(names) {
			t.Errorf("docs/features/redis.md has no row for %s", strings.Join(names, " "))
		}
	}
}

func containsWords(row string, words []string) bool {
	for _, word := range words {
		if !regexp.MustCompile("[ `]" + regexp.QuoteMeta(word) + "[ `]").MatchString(row) {
			return false
		}
	}
	return true
}
