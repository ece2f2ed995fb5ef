package centrifugo

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// setting is a setting of gopush. Its value is a string, a bool, an int64 or a list of strings.
type setting struct {
	name  string
	value any
}

// block is a group of settings that is printed below one comment.
type block struct {
	comment  string
	settings []setting
}

// set adds a setting to the block.
func (b *block) set(name string, value any) { b.settings = append(b.settings, setting{name, value}) }

// setText adds a setting to the block, unless its value is empty.
func (b *block) setText(name, value string) {
	if value != "" {
		b.set(name, value)
	}
}

// output holds the settings of gopush in the order in which they are printed.
type output struct {
	blocks     []*block
	namespaces []*block
}

// newBlock adds a block of settings of the node. A block without settings is not printed.
func (o *output) newBlock(comment string) *block {
	o.blocks = append(o.blocks, &block{comment: comment})
	return o.blocks[len(o.blocks)-1]
}

// TOML returns the settings as a configuration file. It contains the secrets.
func (o *output) TOML() string {
	var text strings.Builder
	for _, b := range o.blocks {
		b.write(&text, "")
	}
	for _, b := range o.namespaces {
		b.write(&text, "[[namespace]]\n")
	}
	return strings.TrimPrefix(text.String(), "\n")
}

func (b *block) write(text *strings.Builder, header string) {
	if len(b.settings) == 0 {
		return
	}
	width := 0
	for _, s := range b.settings {
		width = max(width, len(s.name))
	}
	fmt.Fprintf(text, "\n# %s\n%s", b.comment, header)
	for _, s := range b.settings {
		fmt.Fprintf(text, "%-*s = %s\n", width, s.name, formatValue(s.value))
	}
}

// formatValue returns a value in TOML.
func formatValue(value any) string {
	switch value := value.(type) {
	case string:
		var quoted strings.Builder
		for _, r := range value {
			switch {
			case r == '"' || r == '\\':
				quoted.WriteString(`\` + string(r))
			case r == '\n':
				quoted.WriteString(`\n`)
			case r < ' ' || r == 0x7f:
				fmt.Fprintf(&quoted, `\u%04X`, r)
			default:
				quoted.WriteRune(r)
			}
		}
		return `"` + quoted.String() + `"`
	case []string:
		var elements []string
		for _, element := range value {
			elements = append(elements, formatValue(element))
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
	return fmt.Sprint(value)
}

// Flags returns the settings as flags of gopush serve, so that they can be checked without writing
// their secrets to a file.
func (o *output) Flags() (flags []string) {
	for _, b := range o.blocks {
		for _, s := range b.settings {
			if list, ok := s.value.([]string); ok {
				s.value = kong.JoinEscaped(list, ',')
			}
			flags = append(flags, fmt.Sprintf("--%s=%v", strings.ReplaceAll(s.name, "_", "-"), s.value))
		}
	}
	tables := []map[string]any{}
	for i, b := range o.namespaces {
		tables = append(tables, map[string]any{})
		for _, s := range b.settings {
			tables[i][s.name] = s.value
		}
	}
	text, _ := json.Marshal(tables) // The values are strings, booleans and numbers.
	return append(flags, "--namespace="+string(text))
}
