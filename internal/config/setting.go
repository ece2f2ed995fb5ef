package config

import (
	"encoding"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"gopush/internal/access/jwtkey"
)

// setting describes one field of Config, including its tags.
type setting struct {
	reflect.StructField
	name string // as in the file: some_name, or part.some_name
}

// settings lists the fields of Config in their order.
func settings() []setting { return settingsOf(reflect.TypeFor[Config]()) }

// settingsOf lists the fields of a struct type in their order.
func settingsOf(t reflect.Type) []setting {
	var all []setting
	for _, field := range reflect.VisibleFields(t) {
		name := strings.ReplaceAll(field.Tag.Get("name"), "-", "_")
		if name == "" {
			name = snakeCase(field.Name)
		}
		all = append(all, setting{field, name})
	}
	return all
}

// snakeCase turns MaxKeyBytes into max_key_bytes.
func snakeCase(camel string) string {
	var name strings.Builder
	for i, r := range camel {
		if i > 0 && unicode.IsUpper(r) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToLower(r))
	}
	return name.String()
}

// settingNames lists the names of all settings in their order.
func settingNames() []string {
	var all []string
	for _, s := range settings() {
		all = append(all, s.name)
	}
	return all
}

// isSection reports whether name is a section, that is, whether settings of the form name.some_name
// exist.
func isSection(name string) bool {
	return slices.ContainsFunc(settingNames(), func(s string) bool { return strings.HasPrefix(s, name+".") })
}

func (s setting) flag() string { return "--" + strings.ReplaceAll(s.name, "_", "-") }

func (s setting) variable() string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(s.name, ".", "_"))
}

// value returns the setting's value in c.
func (s setting) value(c *Config) reflect.Value {
	return reflect.ValueOf(c).Elem().FieldByIndex(s.Index)
}

// isSecret reports whether the setting's value must not appear in messages.
func (s setting) isSecret() bool {
	return s.Type == reflect.TypeFor[[]APIKey]() || s.Type == reflect.TypeFor[Secret]()
}

// printableValue returns the value of the setting in c as it may be printed.
func (s setting) printableValue(c *Config) any {
	switch {
	case s.holdsPublicKey() && mayContainPrivateKey(s.value(c).String()), s.hasPEMForFile(c):
		return masked
	case (s.Tag.Get("group") == "hooks" || s.Tag.Get("group") == "jwt") && s.Tag.Get("placeholder") == "URL" && s.value(c).String() != "":
		return jwtkey.RedactURL(s.value(c).String())
	case s.name == "webhook.url" && c.WebhookURL != "":
		return jwtkey.RedactURL(c.WebhookURL)
	}
	return tomlValue(s.value(c))
}

// tomlValue converts v to a value for the TOML file: a number, a bool, a string, a table, or a list
// of them. Secrets are masked.
func tomlValue(v reflect.Value) any {
	switch value := v.Interface().(type) {
	case slog.Level:
		return strings.ToLower(value.String())
	case AutoBool:
		return value.tomlValue()
	case Bytes:
		if value%1024 != 0 || value == 0 {
			return int64(value)
		}
		return value.String()
	case Namespace, PusherApp, PhoneApp:
		return maps.Collect(tableValues(v))
	case encoding.TextMarshaler:
		return fmt.Sprint(value)
	}
	if v.Kind() != reflect.Slice {
		return v.Interface()
	}
	list := make([]any, v.Len())
	for i := range list {
		list[i] = tomlValue(v.Index(i))
	}
	return list
}
