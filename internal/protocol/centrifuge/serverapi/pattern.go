package serverapi

import "strings"

// maxAlternatives limits the patterns that one pattern with braces expands to, because each of them
// is a question to all nodes.
const maxAlternatives = 100

// translatePattern converts a pattern of Centrifugo to patterns for message.Match, which together
// match the same keys. It expands each {a,b}, and replaces [!c] with [^c]. A brace without a
// partner stands for itself.
func translatePattern(pattern string) (translated []string, err error) {
	pending := []string{pattern}
	for len(pending) > 0 {
		next := pending[0]
		pending = pending[1:]
		if alternatives := expandBraces(next); alternatives == nil {
			translated = append(translated, translateClasses(next))
		} else {
			pending = append(alternatives, pending...)
			if len(translated)+len(pending) > maxAlternatives {
				return nil, newError(codeBadRequest, "the braces in pattern have more than %d combinations", maxAlternatives)
			}
		}
	}
	return translated, nil
}

// expandBraces returns a copy of pattern for each alternative of the first pair of braces that
// contains no other pair. It returns nil if there is no pair.
func expandBraces(pattern string) (expanded []string) {
	var separators []int // the positions of the opening brace and of the commas after it
	for at := 0; at < len(pattern); at += elementLength(pattern[at:]) {
		switch c := pattern[at]; {
		case c == '{':
			separators = []int{at}
		case c == ',' && separators != nil:
			separators = append(separators, at)
		case c == '}' && separators != nil:
			separators = append(separators, at)
			for i, end := range separators[1:] {
				expanded = append(expanded, pattern[:separators[0]]+pattern[separators[i]+1:end]+pattern[at+1:])
			}
			return expanded
		}
	}
	return nil
}

func translateClasses(pattern string) string {
	translated := []byte(pattern)
	for at := 0; at < len(pattern); at += elementLength(pattern[at:]) {
		if strings.HasPrefix(pattern[at:], "[!") {
			translated[at+1] = '^'
		}
	}
	return string(translated)
}

// elementLength returns the length of the escaped byte, the class or the other byte with which
// pattern begins.
func elementLength(pattern string) int {
	switch pattern[0] {
	case '\\':
		return min(2, len(pattern))
	case '[':
		for at := 1; at < len(pattern); at++ {
			switch pattern[at] {
			case '\\':
				at++
			case ']':
				return at + 1
			}
		}
		return len(pattern)
	}
	return 1
}
