package main

import (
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
	testscript.Run(t, testscript.Params{Dir: "testdata"})
}
