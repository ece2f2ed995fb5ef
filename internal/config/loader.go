package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// loader holds the sources of settings during one parse. It is a kong resolver: for a setting that
// no flag has set, it returns the environment variable, or else the value in the file.
type loader struct {
	environ        []string
	settingByFlag  map[*kong.Flag]setting
	otherVariables []string // environment variables of flags that are not settings

	file        string            // value of --config; empty if there is no file
	lineNumbers map[string]int    // line number of each setting in the file; see lineNumbers
	fileValues  map[string]string // values in the file by setting name, formatted as flag values
	// flag, variable or file position that each value comes from, by setting name
	sources  map[string]string
	mistakes Mistakes

	// referenced maps a setting's name to an environment variable, if the setting's whole value is
	// a reference to that variable.
	referenced map[string]string

	apiKeyLines map[string]string // FILE:LINE of each API key from a file, by its name
}

// attach finds the flags of kong, the command-line parser, that are settings. It runs before
// anything is parsed.
func (l *loader) attach(k *kong.Kong) error {
	return kong.Visit(k.Model.Node, func(visited kong.Visitable, next kong.Next) error {
		if node, ok := visited.(*kong.Node); ok {
			l.attachNode(node)
		}
		return next(nil)
	})
}

func (l *loader) attachNode(node *kong.Node) {
	byFlag := map[string]setting{}
	if _, ok := node.Target.Addr().Interface().(interface{ takesSettings() }); ok {
		for _, s := range settings() {
			byFlag[s.flag()] = s
		}
	}
	for _, flag := range node.Flags {
		l.otherVariables = append(l.otherVariables, flag.Envs...)
		if s, ok := byFlag["--"+flag.Name]; ok {
			l.settingByFlag[flag] = s
			flag.Mapper = mapper{flag.Mapper, l, s}
		}
	}
}

// Validate implements kong.Resolver. It does nothing, because Flags.AfterApply validates.
func (l *loader) Validate(*kong.Application) error { return nil }

// Resolve implements kong.Resolver.
func (l *loader) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	s, ok := l.settingByFlag[flag]
	if !ok {
		return nil, nil
	}
	if value, ok := l.variable(s); ok {
		l.sources[s.name] = s.variable()
		return value, nil
	}
	if value, ok := l.fileValues[s.name]; ok {
		l.sources[s.name] = l.position(s.name)
		return value, nil
	}
	return nil, nil
}

// userInURL matches the user and password of a URL that is quoted in a configuration error.
var userInURL = regexp.MustCompile(`://\S*@`)

// add records a mistake. It keeps only the first mistake of each setting, because later ones are
// usually consequences of the first.
func (l *loader) add(m Mistake) {
	m.Text = userInURL.ReplaceAllString(m.Text, "://")
	m.Value = pemText.ReplaceAllString(m.Value, masked)
	if m.From == "" {
		m.From = l.sources[m.Setting]
	}
	// The position of a list in the file is that of its first table, so it would mislead.
	if list, _, isTable := strings.Cut(m.Setting, " "); m.From == "" && isTable && tableKindOf(list) != nil {
		m.From = strings.Replace(l.sources[list], l.position(list), l.file, 1)
	}
	if m.Setting == "" || !l.mistakes.hasSetting(m.Setting) {
		l.mistakes = append(l.mistakes, m)
	}
}

// mapper decodes a setting as kong would. If the value does not parse, mapper records a mistake and
// continues, so that all mistakes are reported at once.
type mapper struct {
	kong.Mapper
	loader  *loader
	setting setting
}

// Decode implements kong.Mapper.
func (m mapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	token := ctx.Scan.Peek()
	if value, ok := token.Value.(string); ok && token.IsValue() {
		ctx.Scan.Pop()
		expanded, err := m.loader.expandReferences(m.setting, m.setting.normalize(value))
		if err != nil {
			m.loader.add(Mistake{Setting: m.setting.name, Text: err.Error(), isInOtherVariable: true})
			return nil
		}
		ctx.Scan.PushTyped(expanded, token.Type)
	}
	err := m.Mapper.Decode(ctx, target)
	if err == nil || !token.IsValue() {
		return err // If the value is missing, kong reports the error.
	}
	mistake := Mistake{
		Setting: m.setting.name,
		From:    m.loader.sources[m.setting.name],
		Text:    m.setting.describeExpected(err),
	}
	if mistake.From == "" {
		mistake.From = m.setting.flag()
	}
	if several, ok := errors.AsType[tableMistakes](err); ok {
		m.loader.addTableMistakes(m.setting.name, several, mistake.From)
		return nil
	}
	// A list of tables is too long to repeat, and may contain secrets. So may a header.
	if !m.setting.isSecret() && m.setting.Type != reflect.TypeFor[[]Header]() && tableKindOf(m.setting.name) == nil {
		mistake.Value = maskUserInfo(fmt.Sprintf("%q", token.String()))
	}
	m.loader.add(mistake)
	return nil
}
