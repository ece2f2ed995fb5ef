package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestScripts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	runScripts(t, "testdata")
}

func TestScriptsWithRedis(t *testing.T) {
	testenv.Program(t, "redis-server")
	t.Parallel()
	runScripts(t, "testdata/redis")
}

// runScripts runs the scripts in dir, with gopush-bench and gopush in their PATH.
func runScripts(t *testing.T, dir string) {
	programs := filepath.Dir(server.BenchTool(t))
	testscript.Run(t, testscript.Params{Dir: dir, Setup: func(env *testscript.Env) error {
		env.Setenv("PATH", programs+string(os.PathListSeparator)+env.Getenv("PATH"))
		return nil
	}})
}
