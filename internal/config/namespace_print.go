package config

import (
	"fmt"
	"hash/crc32"
	"iter"
	"reflect"
	"slices"
	"strings"
)

// fields returns each field that n sets, with its value for a TOML file.
func (n Namespace) fields() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for _, field := range namespaceFields() {
			if v := reflect.ValueOf(n).FieldByIndex(field.Index); !v.IsNil() && !yield(field.name, tomlValue(v.Elem())) {
				return
			}
		}
	}
}

// formatTOML formats the namespaces as tables. All lines that follow a table belong to it, so the
// result must be the end of a file.
func (list Namespaces) formatTOML() string {
	var out strings.Builder
	for _, n := range list {
		out.WriteString("\n[[namespace]]\n")
		for name, value := range n.fields() {
			out.WriteString(formatAssignment(name, value) + "\n")
		}
	}
	return out.String()
}

// exampleNamespace returns a table with all fields and their comments, commented out.
func exampleNamespace() string {
	var out strings.Builder
	out.WriteString("\n# An example, whose values are not defaults. Only prefix is required.\n# [[namespace]]\n")
	for _, field := range namespaceFields() {
		var n Namespace
		n.set(field, field.Tag.Get("example"))
		comment := field.comment()
		if words := field.Tag.Get("oneof"); words != "" {
			comment += " One of " + strings.ReplaceAll(words, ",", ", ") + "."
		}
		for name, value := range n.fields() {
			fmt.Fprintf(&out, "\n%s#   %s\n", wrapComment(comment), formatAssignment(name, value))
		}
	}
	return out.String()
}

// Digest returns a short text with which nodes can compare their namespaces. It does not depend on
// the order of the list.
func (list Namespaces) Digest() string {
	byPrefix := func(a, b Namespace) int { return strings.Compare(valueOrZero(a.Prefix), valueOrZero(b.Prefix)) }
	sorted := Namespaces(slices.SortedFunc(slices.Values(list), byPrefix))
	return fmt.Sprintf("a list of %d with checksum %08x", len(list), crc32.ChecksumIEEE([]byte(sorted.formatTOML())))
}
