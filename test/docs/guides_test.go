package docs

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// typeComment matches a line with a JSDoc type, which the guides leave out.
var typeComment = regexp.MustCompile(`(?m)^ */\*\* @.*\n`)

// Each block that has the name of a file comes from the guide's example, which other tests run.
func TestGuidesShowTheCodeOfTheirExamples(t *testing.T) {
	t.Parallel()
	read := func(name string) string {
		text, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for guide, example := range map[string]string{
		"docs/start/phone-app.md": "examples/courier/",
		"docs/start/live-room.md": "examples/room/",
	} {
		checked := 0
		for _, block := range fencedBlock.FindAllStringSubmatch(read(guide), -1) {
			name, text := block[2], block[3]
			// An example chooses the URL and the secret of its hooks when it starts.
			if !strings.Contains(name, ".") || strings.HasPrefix(text, "hooks.") {
				continue
			}
			checked++
			source := typeComment.ReplaceAllString(read(example+name), "")
			for paragraph := range strings.SplitSeq(text, "\n\n") {
				if !strings.Contains(source, paragraph) {
					t.Errorf("%s%s lacks\n%s", example, name, paragraph)
				}
			}
		}
		if checked == 0 {
			t.Errorf("%s has no blocks with the name of a file", guide)
		}
	}
}
