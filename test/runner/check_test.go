package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestCheckGoesOnAfterFailuresAndSaysHowToRepeatThem(t *testing.T) {
	t.Chdir(t.TempDir())
	// The shell stands in for make, so each target is a script.
	writeFile(t, "lint", "exit 1")
	writeFile(t, "quick", `echo '{"Name":"quick","Failed":["b"]}' >>results; exit 1`)
	writeFile(t, "race", `echo '{"Name":"race","Failed":["b","a"]}' >>results; exit 1`)
	writeFile(t, "last", `echo '{"Name":"last"}' >>results`)
	for targets, want := range map[string]string{
		"last":            "<nil>",
		"lint last":       "\tmake check STEPS='lint'",
		"quick race last": "\tmake check STEPS='quick race' PKG='./a ./b'",
		"quick lint last": "\tmake check STEPS='lint' && make check STEPS='quick' PKG='./b'",
	} {
		var out strings.Builder
		c := check{name: "check", command: []string{"sh"}, resultsFile: "results", out: &out}
		err := c.run(strings.Fields(targets))
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("%s: run = %v, want %q at its end", targets, err, want)
		}
		if !regexp.MustCompile(`\ds  last\n.*\ds  total\n$`).MatchString(out.String()) {
			t.Errorf("%s: the check prints\n%s\nwant the last stage and the total", targets, &out)
		}
	}
}

func TestOverlappingStagesCountOnce(t *testing.T) {
	began, hour := time.Now(), usage{Elapsed: time.Hour}
	var out strings.Builder
	printStages(&out, []stageResult{
		{Name: "website", Began: began.Add(time.Second), Used: hour},
		{Name: "go vet", Began: began, Used: hour},
	})
	if !regexp.MustCompile(`go vet\n.*website\n +3601.0s .*total\n$`).MatchString(out.String()) {
		t.Errorf("printStages prints\n%s\nwant two stages that took 3601 s in all", &out)
	}
}
