package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressExplainsPausesInTheOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		r := newReport(&out)
		stop := r.showProgress(2)
		for _, events := range []string{"", `{"Action":"start","Package":"a"}`, passed("TestA", 1), ""} {
			if err := r.read(strings.NewReader(events)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(progressInterval)
			synctest.Wait()
		}
		stop()
		const want = `Compiling the tests and their libraries (0 of 2 packages are done).
Testing a (0 of 2 packages are done).
Compiling the tests and their libraries (1 of 2 packages are done).
`
		if out.String() != want {
			t.Errorf("the runner prints\n%s\nwant\n%s", &out, want)
		}
	})
}
