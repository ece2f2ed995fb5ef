package centrifugo

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"
	"go.yaml.in/yaml/v4"

	"gopush/internal/base/charset"
)

// parseDocument parses a configuration file. Like Centrifugo, it takes the format from the file's
// extension. If the name does not tell the format, the content does.
func parseDocument(name string, content []byte) (map[string]any, error) {
	text, err := charset.Decode(content)
	if err != nil {
		return nil, err
	}
	switch strings.ToLower(filepath.Ext(name)) {
	case ".json":
		return parseJSON(text)
	case ".toml":
		return parseTOML(text)
	case ".yaml", ".yml":
		return parseYAML(text)
	}
	code := bytes.TrimSpace(commentLine.ReplaceAll(text, nil))
	firstLine, _, _ := bytes.Cut(code, []byte("\n"))
	beforeColon, _, _ := bytes.Cut(firstLine, []byte(":"))
	switch {
	case bytes.HasPrefix(code, []byte("{")), bytes.HasPrefix(code, []byte("/")):
		return parseJSON(text)
	case bytes.HasPrefix(code, []byte("[")) || bytes.Contains(beforeColon, []byte("=")):
		return parseTOML(text)
	}
	return parseYAML(text)
}

// commentLine matches a comment of TOML or YAML that has a line of its own.
var commentLine = regexp.MustCompile(`(?m)^\s*#.*`)

func parseTOML(text []byte) (document map[string]any, err error) {
	err = toml.Unmarshal(text, &document)
	if syntax, ok := errors.AsType[toml.ParseError](err); ok {
		// The rest of the parser's message quotes the file, and may contain a secret.
		message, _, _ := strings.Cut(syntax.Message, `"`)
		return nil, syntaxError("TOML", text, syntax.Position.Line, strings.TrimRight(message, ": "))
	}
	return document, err
}

func parseYAML(text []byte) (document map[string]any, err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var value any
		if err := decoder.Decode(&value); errors.Is(err, io.EOF) {
			return document, nil
		} else if err != nil {
			return nil, yamlError(text, err)
		}
		table, isTable := asTable(value)
		switch {
		case value == nil:
		case !isTable:
			return nil, errors.New("this is not a configuration in JSON, YAML or TOML")
		case document != nil:
			return nil, errors.New("the file has several YAML documents; keep only Centrifugo's configuration")
		default:
			document = table
		}
	}
}

// quotation matches the part of the YAML library's message that quotes the file.
var quotation = regexp.MustCompile("(?s)['`].*['`]")

// yamlError returns the error for a text that the YAML library has refused with err.
func yamlError(text []byte, err error) error {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	// The scanner and the parser quote only punctuation. Later stages quote values, such as secrets.
	cause, ok := errors.AsType[*yaml.LoadError](err)
	if isSyntax := ok && (cause.Stage == yaml.ScannerStage || cause.Stage == yaml.ParserStage); !isSyntax {
		message = quotation.ReplaceAllString(message, "…")
	}
	if bytes.Contains(text, []byte("\n\t")) {
		message += "; indent with spaces, not with tabs"
	}
	return errors.New("this is not valid YAML: " + message)
}

// syntaxError returns the error for a mistake in the given line of text. Lines are counted from 1.
func syntaxError(format string, text []byte, line int, message string) error {
	if lines := strings.Split(string(text), "\n"); 1 <= line && line <= len(lines) {
		if mistyped := charset.DescribeMistyped(strings.ReplaceAll(strings.TrimSuffix(lines[line-1], "\r"), "\t", " ")); mistyped != "" {
			message = mistyped
		}
	}
	return fmt.Errorf("line %d is not valid %s: %s", line, format, message)
}

// asTable returns a parsed value as a table, and reports whether it is one.
func asTable(value any) (map[string]any, bool) {
	mixed, ok := value.(map[any]any) // YAML allows names that are not strings.
	if !ok {
		table, ok := value.(map[string]any)
		return table, ok
	}
	table := map[string]any{}
	for name, member := range mixed {
		table[fmt.Sprint(name)] = member
	}
	return table, true
}

// asList returns a parsed value as a list, and reports whether it is one.
func asList(value any) (list []any, ok bool) {
	tables, ok := value.([]map[string]any) // TOML has a type of its own for a list of tables.
	if !ok {
		list, ok = value.([]any)
		return list, ok
	}
	for _, table := range tables {
		list = append(list, table)
	}
	return list, true
}
