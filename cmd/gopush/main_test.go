package main

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"gopush": main,
		"panics": func() { panic("as a bug would") },
	})
}

// TestScripts runs the scripts in testdata/*.txtar, which contain commands and their expected
// output.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata", Setup: func(env *testscript.Env) error {
		// Scripts inherit no variables, but "make mutate" removes conditions with this one.
		env.Setenv("TEST_CONDITIONS", os.Getenv("TEST_CONDITIONS"))
		return nil
	}})
}
