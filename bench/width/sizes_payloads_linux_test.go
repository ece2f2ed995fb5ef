package width

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// A kind says what a payload is. A way that takes one kind also takes those before it.
type kind int

const (
	jsonKind kind = iota
	textKind
	binaryKind
)

func (k kind) contentType() string {
	return [...]string{"application/json", "text/plain", "application/octet-stream"}[k]
}

// A content makes payloads out of random pieces.
type content struct {
	name  string
	kind  kind
	frame string // the format of a payload, with the first mark, the pieces and the second mark
	piece func(*rand.Rand) string
}

func contents() []content {
	const inString = `{"from":"%s","body":"%s","to":"%s"}`
	word := func(r *rand.Rand) string { return letters(r, 'a', 26, 1+r.IntN(9)) }
	hanzi := func(r *rand.Rand) string { return letters(r, '一', 20_000, 2+r.IntN(20)) }
	return []content{
		{"small fields", jsonKind, `["%s",%s"%s"]`, func(r *rand.Rand) string {
			return fmt.Sprintf(`{"id":%d,"name":%q,"price":%.2f,"sold":%t,"tags":[%q],"note":null},`,
				r.IntN(1e7), word(r), 500*r.Float64(), r.IntN(2) == 0, word(r))
		}},
		{"long string", jsonKind, inString, func(r *rand.Rand) string { return word(r) + sometimes(r, `.\n`, " ") }},
		{"Chinese", jsonKind, inString, func(r *rand.Rand) string { return hanzi(r) + sometimes(r, word(r), "，") }},
		// Python's json.dumps writes spaces, and escapes everything but ASCII.
		{"escapes", jsonKind, `["%s", %s"%s"]`, func(r *rand.Rand) string {
			return fmt.Sprintf(`{"id": %d, "text": %+q}, `, r.IntN(1e7), hanzi(r))
		}},
		{"text", textKind, "%s %s%s", func(r *rand.Rand) string { return word(r) + sometimes(r, ".\n", " ") }},
		{"binary", binaryKind, "%s%s%s", func(r *rand.Rand) string { return string([]byte{byte(r.Uint32())}) }},
	}
}

// letters returns n characters out of the alphabet that begins with first.
func letters(r *rand.Rand, first, alphabet rune, n int) string {
	text := make([]rune, n)
	for i := range text {
		text[i] = first + r.Int32N(alphabet)
	}
	return string(text)
}

func sometimes(r *rand.Rand, rare, usual string) string {
	if r.IntN(12) == 0 {
		return rare
	}
	return usual
}

// payloads returns payloads of about size bytes. They all differ, because a processor would learn
// the branches that a repeated payload causes.
func (c content) payloads(size, count int) (all []string) {
	r := rand.New(rand.NewPCG(1, 1))
	for i := range count {
		var pieces strings.Builder
		for pieces.Len() < size-100 {
			pieces.WriteString(c.piece(r))
		}
		all = append(all, fmt.Sprintf(c.frame, mark(2*i), &pieces, mark(2*i+1)))
	}
	return all
}
