// Package packaging embeds the files of this directory that Go programs need.
package packaging

import (
	_ "embed"
	"strings"
)

// Unit is the systemd unit of gopush.
//
//go:embed gopush.service
var Unit string

//go:embed build-tags
var buildTags string

// BuildTags returns the value of the go command's flag -tags for every build of gopush. Without
// that tag, Pebble's dependency cockroachdb/swiss refuses each new release of Go. The Makefile, the
// scripts and the Containerfiles read the same file.
func BuildTags() string { return strings.TrimSpace(buildTags) }
