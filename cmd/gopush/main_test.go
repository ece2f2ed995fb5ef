package main

import (
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"gopush/internal/testkit/testenv"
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

// TestSlowScripts runs the scripts that start many nodes.
func TestSlowScripts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{Dir: "testdata/slow"})
}

// TestScriptsWithRedis runs the scripts whose commands start a Redis server.
func TestScriptsWithRedis(t *testing.T) {
	testenv.Program(t, "redis-server")
	t.Parallel()
	testscript.Run(t, testscript.Params{Dir: "testdata/redis"})
}
