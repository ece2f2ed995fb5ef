package main

import (
	"slices"
	"testing"
)

func TestFindServeArgs(t *testing.T) {
	t.Parallel()
	for cmdline, want := range map[string]commandLine{
		"/gopush\x00serve\x00--ops\x00:9000\x00":                      {"serve", "--ops", ":9000"},
		"/sbin/docker-init\x00--\x00/gopush\x00serve\x00--ops=:1\x00": {"serve", "--ops=:1"},
		"/bin/other\x00serve\x00--port=1\x00":                         {"serve"},
		"":                                                            {"serve"},
	} {
		if got := findServeArgs(cmdline, "gopush"); !slices.Equal(got, want) {
			t.Errorf("findServeArgs(%q) = %q, want %q", cmdline, got, want)
		}
	}
}
