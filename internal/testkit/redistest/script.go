package redistest

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// step is a batch of commands that one connection sends at once.
type step struct {
	conn     int        // index of the connection
	commands [][]string // names and arguments; see (*comparison).expandArgument for placeholders
	inline   bool       // send inline commands instead of arrays
	cuts     []int      // offsets at which the data is split into separate writes
}

// Script is a sequence of steps to run on both servers. ParseScript parses its text form.
type Script []step

// String formats a step as one line: the connection's index, then ">" (or "'>" for inline
// commands), then the commands separated by "|". Arguments are quoted in Go syntax where necessary.
// Cuts are omitted.
func (s step) String() string {
	commands := make([]string, len(s.commands))
	for i, c := range s.commands {
		commands[i] = formatCommand(c)
	}
	sign := ">"
	if s.inline {
		sign = "'>"
	}
	return strconv.Itoa(s.conn) + sign + " " + strings.Join(commands, " | ")
}

func (s Script) String() string {
	var b strings.Builder
	b.WriteByte('\n')
	for _, step := range s {
		fmt.Fprintln(&b, step)
	}
	return b.String()
}

// GoString returns the text that rapid prints for s.
func (s Script) GoString() string { return s.String() }

func formatCommand(args []string) string {
	formatted := make([]string, len(args))
	for i, a := range args {
		formatted[i] = a
		if q := strconv.Quote(a); a == "" || a == "|" || strings.Contains(a, " ") || q != `"`+a+`"` {
			formatted[i] = q
		}
	}
	return strings.Join(formatted, " ")
}

// ParseScript parses one step per line. A line that begins with "#" is a comment. A line that names
// no connection uses connection 0.
func ParseScript(text string) (Script, error) {
	var s Script
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		one, err := parseStep(line)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", line, err)
		}
		s = append(s, one)
	}
	return s, nil
}

func parseStep(line string) (step, error) {
	var s step
	if len(line) > 1 && line[0] >= '0' && line[0] <= '9' {
		before, after, found := strings.Cut(line, ">")
		if found && len(before) <= 2 {
			s.conn = int(line[0] - '0')
			s.inline = len(before) == 2
			line = after
		}
	}
	args, err := parseArguments(line)
	if err != nil {
		return s, err
	}
	for {
		end := slices.Index(args, "|")
		if end < 0 {
			break
		}
		s.commands = append(s.commands, args[:end])
		args = args[end+1:]
	}
	s.commands = append(s.commands, args)
	for _, c := range s.commands {
		if len(c) == 0 {
			return s, errors.New("a command without a name")
		}
	}
	return s, nil
}

// parseArguments splits line at spaces. An argument may be a quoted string in Go syntax.
func parseArguments(line string) (args []string, err error) {
	for {
		line = strings.TrimLeft(line, " \t")
		if line == "" {
			return args, nil
		}
		arg := line
		if i := strings.IndexAny(line, " \t"); i >= 0 {
			arg = line[:i]
		}
		if line[0] == '"' {
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, err
			}
			arg, _ = strconv.Unquote(quoted)
			line = line[len(quoted):]
		} else {
			line = line[len(arg):]
		}
		args = append(args, arg)
	}
}
