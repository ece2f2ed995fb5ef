// Package pemtext reads PEM that has passed through an environment variable, JSON or YAML.
package pemtext

import (
	"encoding/pem"
	"regexp"
	"strings"
)

var (
	escapedLineEnd = regexp.MustCompile(`\\[rn]`)
	boundary       = regexp.MustCompile(`(-----(?:BEGIN|END) [^-]*-----)\s*`)
)

// Decode returns the PEM blocks in text, and the number of further blocks that are damaged or
// incomplete. Unlike pem.Decode, it accepts blocks that are indented, or whose line ends are
// escaped or have become spaces.
func Decode(text string) (blocks []*pem.Block, damaged int) {
	lines := boundary.ReplaceAllString(escapedLineEnd.ReplaceAllString(text, "\n"), "\n$1\n")
	for block, rest := pem.Decode([]byte(lines)); block != nil; block, rest = pem.Decode(rest) {
		blocks = append(blocks, block)
	}
	return blocks, strings.Count(text, "-----BEGIN") - len(blocks)
}
