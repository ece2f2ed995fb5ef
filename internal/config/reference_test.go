package config

import (
	"fmt"
	"reflect"
	"strings"
)

// introduction is the part of the page before the tables. A raw string cannot contain backticks,
// so ´ stands for them.
const introduction = `# Settings

<!-- Written by "go test ./internal/config -update" from the tags of config.Config. -->

## Configuration sources

A node reads its settings from three sources. A flag overrides an environment variable, and an environment variable
overrides the configuration file. A setting that is in none of the sources has its default value.

| Source | Example | A list |
| --- | --- | --- |
| Flag | ´--log-level debug´ | Repeat the flag. |
| Environment variable | ´GOPUSH_LOG_LEVEL=debug´ | ´a,b´ |
| Configuration file (TOML) | ´log_level = "debug"´ | ´["a", "b"]´ |

The commands read [the file ´gopush.toml´ in the current directory](../operate/run.md#configure). To use another
file, add ´--config FILE´, or set ´GOPUSH_CONFIG´ for ´gopush serve´.
[gopush.example.toml](../../packaging/gopush.example.toml) lists every setting with its default.
´gopush check-config´ reads the same sources as a node, and prints either the resulting configuration or all errors.

- In the file, a setting with a dot in its name, such as ´redis.address´, may also be written as ´address´ in the table ´[redis]´.
- A size is a number of bytes, or a number with a unit: ´64KiB´, ´1MiB´, ´2GiB´.
- A whole number is decimal, even with leading zeros, so ´0100´ is 100.
- A duration needs a unit: ´250ms´, ´5s´, ´12h´, ´7d´.
- The node looks for a file with a relative name in its working directory, and then in the directory of the configuration file.
  A relative ´data´ is in the working directory. A path that begins with ´{config_dir}/´ is always in the directory of the configuration file.
- An empty environment variable counts as not set. The value of an environment variable may be enclosed in quotation marks, and may have a line end.
  Both remain part of most secrets, and a line end remains part of ´data´ and ´redis.prefix´. The node then logs a warning.
- The port of a listener, and the whole of ´postgres.url´ or ´redis.address´, may refer to an environment variable as ´{env.NAME}´, ´$NAME´ or
  ´${NAME}´, as in ´:{env.PORT}´. That variable must be set. Elsewhere, the node expands neither references nor ´~´, and logs a warning.
  In a secret, the text of the reference becomes the secret, and anyone can guess it. The status report shows this mistake.
- Files that contain settings, API keys, secrets or certificates may be encoded as UTF-8, or as UTF-16 with a byte-order mark.

The **Reload** column of the tables below says how to apply a changed setting:

- *yes*: send ´SIGHUP´ to the node. No restart is needed.
- *certificates*: the node notices by itself when the contents of the certificate files change. To apply new file names,
  send ´SIGHUP´. To change the addresses, restart the node.
- Empty: restart the node. After a reload, the status report lists the settings that wait for a restart. If such a change restricts access,
  ´gopush reload´ and ´systemctl reload´ fail. Settings that can grant access to keys, such as namespaces, rules, hooks and ´client_tokens´, then wait too, even if they become stricter.
  You can still change API keys and limits, and replace secrets, JWT keys and certificates. A removed JWT key or Pusher app stops working at once.
`

// Reference returns the page of the manual that lists every setting.
func Reference() string {
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(introduction, "´", "`"))
	defaults, group := Default(), ""
	for _, s := range settings() {
		if group != s.Tag.Get("group") {
			group = s.Tag.Get("group")
			fmt.Fprintf(&page, "\n## %s\n\n| Setting | Description | Default | Values | Reload |\n| --- | --- | --- | --- | --- |\n", groupTitle(group))
		}
		fmt.Fprintf(&page, "| `%s`<br>`%s`<br>`%s` | %s | %s | %s | %s |\n",
			s.name, s.flag(), s.variable(), escapeTableCell(s.Tag.Get("help")), s.printedDefault(&defaults), s.allowedValues(), s.reloadColumn())
		page.WriteString(tableReference(s.name))
	}
	return page.String()
}

// tableReference returns the description of the fields of the named setting, or "" if the setting
// is not a list of tables.
func tableReference(name string) string {
	kind := tableKindOf(name)
	if kind == nil {
		return ""
	}
	link := map[string]string{namespaceSetting: "../features/namespaces.md", pusherSetting: "../migrate/pusher.md", phoneAppSetting: "../features/phones.md"}[name]
	text := fmt.Sprintf("\nA [%s](%s) has these settings:\n\n| Setting | Description | Values |\n| --- | --- | --- |\n", kind.noun, link)
	for _, field := range settingsOf(kind.fields) {
		field.Type = field.Type.Elem()
		text += fmt.Sprintf("| `%s` | %s | %s |\n", field.name, escapeTableCell(field.Tag.Get("help")), field.allowedValues())
	}
	return text
}

// escapeTableCell escapes the characters that are special in Markdown tables or HTML.
func escapeTableCell(text string) string {
	return strings.NewReplacer("|", `\|`, "*", `\*`, "[", `\[`, "<", "&lt;", "&", "&amp;").Replace(text)
}

func (s setting) printedDefault(defaults *Config) string {
	if text := strings.Trim(fmt.Sprint(tomlValue(s.value(defaults))), "[]"); text != "" {
		return "`" + text + "`"
	}
	return "empty"
}

// allowedValues describes the allowed values of the setting: a list of words, a range, or a
// placeholder.
func (s setting) allowedValues() string {
	minimum, maximum := s.Tag.Get("min"), s.Tag.Get("max")
	switch words := s.Tag.Get("oneof"); {
	case s.Type.Kind() == reflect.Bool:
		return "`true`, `false`"
	case words != "":
		return "`" + strings.ReplaceAll(words, ",", "`, `") + "`"
	case maximum != "":
		return minimum + " to " + maximum
	case minimum != "":
		return minimum + " or more"
	}
	return s.Tag.Get("placeholder")
}

func (s setting) reloadColumn() string {
	switch s.Tag.Get("reload") {
	case "yes":
		return "yes"
	case "tls":
		return "certificates"
	}
	return ""
}

// HelpTexts returns the help text of each setting, by its name.
func HelpTexts() map[string]string {
	texts := map[string]string{}
	for _, s := range settings() {
		texts[s.name] = s.Tag.Get("help")
	}
	return texts
}
