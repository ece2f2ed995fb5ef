package repository_test

import (
	"regexp"
	"strings"
	"testing"
)

// Users copy this function, and call it with the key of all their pages.
func TestFunctionChangedTakesOnlyAKey(t *testing.T) {
	t.Parallel()
	files, err := textFiles()
	if err != nil {
		t.Fatal(err)
	}

	secondArgument := regexp.MustCompile(`changed\([^()\n]*,.*`)
	for name, text := range files {
		if found := secondArgument.FindString(text); found != "" && strings.HasPrefix(name, "docs/") {
			t.Errorf("%s has %s, with which HTML could reach every visitor", name, found)
		}
	}
}
