package charset

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// HasNUL describes a text with NUL characters, and says what to do.
const HasNUL = "it has NUL characters, as UTF-16 without a byte-order mark does; save the text as UTF-8"

// CheckVisible returns an error if s contains an invisible character: a control character, white
// space other than the space, a byte-order mark or a zero-width character. It also refuses U+FFFD,
// which other programs substitute for bytes that they cannot decode. The error names the character,
// but quotes nothing else from s.
func CheckVisible(s string) error {
	if !utf8.ValidString(s) {
		return errors.New("it is not UTF-8; type it anew, or save the file as UTF-8")
	}
	if strings.ContainsRune(s, utf8.RuneError) {
		return errors.New("it has U+FFFD, in place of what was not UTF-8; type it anew")
	}
	if strings.ContainsRune(s, 0) {
		return errors.New(HasNUL)
	}
	var before rune
	for _, r := range s {
		if r != ' ' && isInvisible(r) && !isJoiner(before, r) {
			return fmt.Errorf("it has an invisible character, %s; type it anew", describeRune(r))
		}
		before = r
	}
	return nil
}

// DescribeMistyped describes a typographic quotation mark or an invisible character in s, or
// returns "" if there is none. Web pages and word processors substitute such characters for ASCII.
// The function is meant for text in which they are never valid, such as JSON outside of strings.
func DescribeMistyped(s string) string {
	if i := strings.IndexAny(s, "“”„‟‘’«»"); i >= 0 {
		quote, _ := utf8.DecodeRuneInString(s[i:])
		return fmt.Sprintf("%c is no quotation mark here; type \"", quote)
	}
	if err := CheckVisible(s); err != nil {
		return err.Error()
	}
	return ""
}

// isJoiner reports whether r combines with the preceding character, as in emoji and in Persian.
func isJoiner(before, r rune) bool {
	const nonJoiner, joiner = '\u200c', '\u200d'
	return (r == nonJoiner || r == joiner || unicode.Is(unicode.Variation_Selector, r)) && before > unicode.MaxLatin1
}

// Trim returns s without the spaces and invisible characters at its ends.
func Trim(s string) string { return strings.TrimFunc(s, isInvisible) }

func isInvisible(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)
}

// CheckSecret is like CheckVisible, but also refuses a leading or trailing space. Such a space
// would make a secret differ invisibly from its other copies.
func CheckSecret(s string) error {
	if strings.HasPrefix(s, " ") || strings.HasSuffix(s, " ") {
		return errors.New("it begins or ends with a space; leave that out")
	}
	return CheckVisible(s)
}

func describeRune(r rune) string {
	name, known := map[rune]string{
		'\t': "tab", '\n': "line feed", '\r': "carriage return", '\u00a0': "no-break space", '\u200b': "zero-width space", '\ufeff': "byte-order mark",
	}[r]
	if !known {
		return fmt.Sprintf("%U", r)
	}
	return fmt.Sprintf("%U (%s)", r, name)
}
