package config

import (
	"cmp"
	"fmt"
	"strings"
)

// lineNumbers maps the name of each setting and table in a TOML file to its line number, counted
// from 1. The TOML parser does not report positions, so lineNumbers scans the text itself, and may
// miss names that are written in an unusual way.
func lineNumbers(text string) map[string]int {
	lines, table, number := map[string]int{}, "", 0
	tableCounts := map[string]int{}
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		name, _, isSetting := strings.Cut(line, "=")
		if header, ok := strings.CutPrefix(line, "[["); ok {
			list, _, _ := strings.Cut(header, "]")
			list = strings.TrimSpace(list)
			name = tableName(list, tableCounts[list])
			table, lines[list] = name+".", cmp.Or(lines[list], number)
			tableCounts[list]++
		} else if header, ok := strings.CutPrefix(line, "["); ok {
			name, _, _ = strings.Cut(header, "]")
			table = strings.TrimSpace(name) + "."
		} else if !isSetting || strings.HasPrefix(line, "#") {
			continue
		} else {
			name = table + strings.Trim(strings.TrimSpace(name), `"'`)
		}
		name = strings.TrimSpace(name)
		if lines[name] == 0 {
			lines[name] = number
		}
	}
	return lines
}

// tableName returns the name under which lineNumbers lists a table of an array of tables.
func tableName(list string, index int) string { return fmt.Sprintf("%s[%d]", list, index) }

// position returns the position of a setting in the file, such as "gopush.toml:12".
func (l *loader) position(name string) string {
	number := l.lineNumbers[name]
	if number == 0 {
		// A setting in an inline table, such as cluster = { weight = 2 }, has no line of its own.
		// Use the table's line.
		part, _, _ := strings.Cut(name, ".")
		number = l.lineNumbers[part]
	}
	if number == 0 {
		return l.file
	}
	return fmt.Sprintf("%s:%d", l.file, number)
}

// addHints adds hints to each mistake: where the other settings that it mentions were set, and how
// to unset the environment variables involved. These hints help because users easily forget a
// variable that they exported for another node.
func (l *loader) addHints() {
	for i := range l.mistakes {
		m := &l.mistakes[i]
		notes := ""
		if strings.Contains(m.Text, "permission denied") {
			notes = "; the user that gopush runs as must be allowed to read it (with packaging/gopush.service: group gopush-secrets, mode 0640)"
		}
		if m.Setting == "postgres.url" && m.From == "" && l.getenv("DATABASE_URL") != "" {
			// Skip the usual advice to unset GOPUSH_STORE. The node would then use a local store,
			// whose data is lost when the container is replaced.
			m.Text += `; to use DATABASE_URL, set the variables that "gopush init --env" prints`
			continue
		}
		switch referenced := l.referenced[m.Setting]; {
		case m.isInOtherVariable:
		case referenced != "":
			notes += "; the value comes from the variable " + referenced
		case strings.HasPrefix(m.From, variablePrefix):
			notes += "; " + unsetHint(m.From)
		}
		if l.isMissingFileOfInit(m.From) {
			notes += `; to create it, run "gopush init" in that directory`
		}
		for _, s := range settings() {
			from := l.sources[s.name]
			if from == "" || from == s.flag() || s.name == m.Setting || !l.mentions(m.Text, s) {
				continue
			}
			notes += fmt.Sprintf("; %s is set by %s", s.name, from)
			if from == s.variable() {
				notes += " (" + unsetHint(from) + ")"
			}
		}
		m.Text += notes
	}
}

// isMissingFileOfInit reports whether the setting names a secret file that "gopush init" creates,
// and that file does not exist. This happens in a new clone of an app's repository.
func (l *loader) isMissingFileOfInit(setting string) bool {
	name := l.fileValues[setting]
	isOfInit := name == DirPlaceholder+"/jwt-secret" || name == DirPlaceholder+"/api-keys"
	return isOfInit && !isFile(expandDir(name, l.file))
}

func unsetHint(variable string) string { return "to remove the variable: unset " + variable }

// mentions reports whether text mentions the setting s. Names such as "store" are also ordinary
// words, so they count only in the form "name = value".
func (l *loader) mentions(text string, s setting) bool {
	if strings.ContainsAny(s.name, "._") {
		_, after, found := strings.Cut(text, s.name)
		return found && !strings.HasPrefix(after, "_") && !strings.HasPrefix(after, ".")
	}
	value, found := l.variable(s)
	if !found {
		value = l.fileValues[s.name]
	}
	for part := range strings.SplitSeq(value, ",") {
		part, _, _ = strings.Cut(part, "?")
		if part != "" && strings.Contains(text, s.name+" = "+part) {
			return true
		}
	}
	return false
}
