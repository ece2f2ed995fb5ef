package config

import (
	"cmp"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"gopush/internal/base/charset"
)

// normalize trims white space and invisible characters from a value of the setting. The elements of
// a list may also be quoted or on separate lines, as in YAML. Free text stays unchanged: a password
// may contain any character, and data may already be stored under the exact name of a directory or
// Redis prefix.
func (s setting) normalize(value string) string {
	switch {
	case tableKindOf(s.name) != nil:
		return charset.Trim(value)
	case s.Type.Kind() == reflect.Slice:
		return s.normalizeList(value)
	case s.isFreeText():
		return value
	}
	value = s.undoYAML(charset.Trim(value))
	if s.Type.Kind() == reflect.Int && strings.Trim(value, "0123456789") == "" {
		// Remove leading zeros, because kong would parse 0100 as the octal number 64.
		return cmp.Or(strings.TrimLeft(value, "0"), value)
	}
	if s.Tag.Get("placeholder") == "URL" { // A registry URL contains a list of addresses.
		return spacesAroundComma.ReplaceAllString(value, ",")
	}
	return value
}

// undoYAML restores a value that has passed through YAML, as those of Helm charts do. There, on and
// off become true and false, and a million is printed as 1e+06.
func (s setting) undoYAML(value string) string {
	if word := map[string]string{"true": "on", "false": "off"}[value]; word != "" && listContains(s.Tag.Get("oneof"), word) {
		return word
	}
	isNumeric := s.Type.Kind() == reflect.Int || s.Type == reflect.TypeFor[Bytes]()
	if n, err := strconv.ParseFloat(value, 64); err == nil && isNumeric && strings.Contains(value, "e+") {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return value
}

var spacesAroundComma = regexp.MustCompile(`\s*,\s*`)

func (s setting) normalizeList(value string) string {
	lines := strings.FieldsFunc(value, func(r rune) bool { return r == '\n' || r == '\r' })
	list := kong.SplitEscaped(strings.Join(lines, ","), ',')
	for i, element := range list {
		if !s.isSecret() {
			element = charset.Trim(element)
		}
		list[i] = unquote(element)
	}
	return kong.JoinEscaped(slices.DeleteFunc(list, func(element string) bool { return strings.TrimSpace(element) == "" }), ',')
}

// isFreeText reports whether s holds free text, in which every character may be intentional.
func (s setting) isFreeText() bool {
	isFile := s.Tag.Get("placeholder") == "FILE" || s.Tag.Get("placeholder") == "URL"
	return s.Type.Kind() == reflect.String && s.Tag.Get("oneof") == "" && !isFile
}
