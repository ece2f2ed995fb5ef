package width

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestEveryCallHasARow(t *testing.T) {
	t.Parallel()
	for _, names := range [][]string{commands(t, "gopush"), routes(t), redisCommands(t)} {
		if len(names) == 0 {
			t.Error("found an empty list of commands or routes")
		}
		for _, name := range names {
			pattern := regexp.MustCompile("^" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(name, "[^/? ]+") + "([? ]|$)")
			hasRow := slices.ContainsFunc(rows(), func(r row) bool {
				return pattern.MatchString(strings.Replace(r.call, "$public", "", 1))
			})
			if hasReason := withoutRow()[name] != ""; hasRow == hasReason {
				t.Errorf("%s needs either a row in calls_test.go, or a reason in withoutRow", name)
			}
		}
	}
}

// commands returns the commands below parent, as its help lists them.
func commands(t *testing.T, parent string) (names []string) {
	help, _, _ := testkit.RunCommand(t, "", append(strings.Fields(parent)[1:], "--help")...)
	if !strings.Contains(help, "Usage: "+parent+" <command>") {
		return []string{parent}
	}
	listed := regexp.MustCompile(`(?m)^  ((?:[a-z-]+ )+) +[A-Z]`).FindAllStringSubmatch(help, -1)
	if len(listed) == 0 {
		t.Errorf("found no commands in the help of %s", parent)
	}
	for _, m := range listed {
		names = append(names, commands(t, "gopush "+strings.TrimSpace(m[1]))...)
	}
	return names
}

// routes returns the routes of the OpenAPI description, such as "GET /v1/keys/{key}".
func routes(t *testing.T) (names []string) {
	description, err := os.ReadFile("../../docs/reference/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var path string
	for _, m := range regexp.MustCompile(`(?m)^  (/v1\S*):|^    (get|head|put|post|patch|delete):`).FindAllStringSubmatch(string(description), -1) {
		if m[1] != "" {
			path = m[1]
		} else {
			names = append(names, strings.ToUpper(m[2])+" "+path)
		}
	}
	return names
}

// redisCommands returns the commands and subcommands that a node lists. It leaves out HELP, whose
// reply is a constant.
func redisCommands(t *testing.T) (names []string) {
	entries, err := testkit.StartNode(t).RedisClient(t).Do(t.Context(), "COMMAND").Slice()
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(entries); i++ {
		entry := entries[i].([]any)
		entries = append(entries, entry[9].([]any)...)
		if name := strings.ToUpper(entry[0].(string)); !strings.HasSuffix(name, "|HELP") {
			names = append(names, strings.Replace(name, "|", " ", 1))
		}
	}
	return names
}
