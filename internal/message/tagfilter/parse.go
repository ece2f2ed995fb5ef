package tagfilter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Parse returns a filter that a message passes if it meets all of the given conditions. There must
// be at least one. The error may be shown to the client.
//
//	NAME=A,B   the tag has one of these values     NAME!=A,B  it has none of them, or is missing
//	NAME^=A    it starts with A                    NAME$=A    it ends with A
//	NAME*=A    it contains A                       NAME>1.5   it is a number; also >=, < and <=
//	NAME       the message has the tag             !NAME      the message does not have it
//
// Spaces around a name or a value are ignored. A backslash takes the special meaning from the
// character after it.
func Parse(conditions []string) (*Filter, error) {
	root := Node{Op: "and"}
	for _, text := range conditions {
		n, err := parseCondition(text)
		if err != nil {
			return nil, fmt.Errorf("the filter %.60q %w", text, err)
		}
		root.Nodes = append(root.Nodes, n)
	}
	if len(root.Nodes) == 1 {
		root = root.Nodes[0]
	}
	return New(&root)
}

// signs lists the signs of the comparisons, each with its name in Node.Cmp. The first match counts,
// so ">=" must come before ">". The signs for equality mean "in", because they take a list.
var signs = []struct{ text, cmp string }{
	{"==", "in"},
	{"!=", "nin"},
	{"^=", "sw"},
	{"$=", "ew"},
	{"*=", "ct"},
	{">=", "gte"},
	{"<=", "lte"},
	{"=", "in"},
	{">", "gt"},
	{"<", "lt"},
}

// The errors continue a sentence that begins with the condition.
var (
	errNoName    = errors.New("names no tag; write it like ticker=AAPL")
	errNoValue   = errors.New("has an empty value")
	errNoNumber  = errors.New("compares with something that is not a number such as 12 or -0.5")
	errList      = errors.New(`has a list, which only = and != take; give each condition its own parameter, and write a comma in a value as \,`)
	errSign      = errors.New(`has a misplaced sign; give each condition its own parameter, and put a backslash before =, <, > or ! in a name, and before =, < or > in a value`)
	errBackslash = errors.New("ends with a backslash")
)

func parseCondition(text string) (Node, error) {
	finalBackslashes := len(text) - len(strings.TrimRight(text, `\`))
	if finalBackslashes%2 == 1 {
		return Node{}, errBackslash
	}

	name, comparison, operand := cutSign(text)
	hasOperand := comparison != ""
	if !hasOperand {
		name, comparison = parseExistence(name)
	}

	n := Node{Key: unescape(name), Cmp: comparison}
	switch {
	case n.Key == "":
		return Node{}, errNoName
	case indexUnescaped(name, "!") >= 0, indexUnescaped(operand, "=<>") >= 0:
		return Node{}, errSign
	case indexUnescaped(name, ",") >= 0:
		return Node{}, errList
	case !hasOperand:
		return n, nil
	}
	err := n.setOperand(operand)
	return n, err
}

// parseExistence parses a condition of the form NAME or !NAME.
func parseExistence(text string) (name, comparison string) {
	if name, isNegated := strings.CutPrefix(strings.TrimLeft(text, " "), "!"); isNegated {
		return name, "nex"
	}
	return text, "ex"
}

// cutSign cuts text around the first sign of a comparison. If there is none, the name is the whole
// text.
func cutSign(text string) (name, comparison, operand string) {
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' {
			i++
			continue
		}
		for _, sign := range signs {
			if operand, ok := strings.CutPrefix(text[i:], sign.text); ok {
				return text[:i], sign.cmp, operand
			}
		}
	}
	return text, "", ""
}

// setOperand sets the value or the values of the comparison n from their text.
func (n *Node) setOperand(text string) error {
	values := splitValues(text)
	if slices.Contains(values, "") {
		return errNoValue
	}

	k := comparisons[n.Cmp]
	if k.takesList() {
		n.Vals = values
		return nil
	}

	if len(values) > 1 {
		return errList
	}
	n.Val = values[0]
	if _, isNumber := parseDecimal(n.Val); k.takesNumber() && !isNumber {
		return errNoNumber
	}
	return nil
}

// splitValues splits text at its unescaped commas, and unescapes the parts.
func splitValues(text string) (values []string) {
	for {
		comma := indexUnescaped(text, ",")
		if comma < 0 {
			return append(values, unescape(text))
		}
		values = append(values, unescape(text[:comma]))
		text = text[comma+1:]
	}
}

// indexUnescaped returns the index of the first of the given ASCII characters in text that no
// backslash escapes, or -1.
func indexUnescaped(text, characters string) int {
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' {
			i++
		} else if strings.IndexByte(characters, text[i]) >= 0 {
			return i
		}
	}
	return -1
}

// unescape returns text without its escaping backslashes, and without the unescaped spaces around
// it. Each backslash must have a character to escape, which parseCondition has checked.
func unescape(text string) string {
	text = strings.TrimLeft(text, " ")
	out := make([]byte, 0, len(text))
	end := 0 // the length of out without its final unescaped spaces
	for i := 0; i < len(text); i++ {
		isEscaped := text[i] == '\\'
		if isEscaped {
			i++
		}
		out = append(out, text[i])
		if isEscaped || text[i] != ' ' {
			end = len(out)
		}
	}
	return string(out[:end])
}
