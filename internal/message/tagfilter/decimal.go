package tagfilter

import (
	"cmp"
	"strings"
)

// decimal is a number such as -12.5. It is kept as text, so that comparisons are exact.
type decimal struct {
	sign     int    // 1 or -1; zero has the sign 1
	whole    string // the digits before the point, without leading zeros
	fraction string // the digits after the point, without trailing zeros
}

// Longer texts do not count as numbers. Centrifugo has the same limits.
const (
	maxDecimalBytes   = 200
	maxFractionDigits = 19
)

// parseDecimal parses an optional sign, digits, and optionally a point with further digits.
func parseDecimal(text string) (d decimal, ok bool) {
	if text == "" || len(text) > maxDecimalBytes {
		return d, false
	}
	digits := text
	if text[0] == '-' || text[0] == '+' {
		digits = text[1:]
	}
	whole, fraction, hasPoint := strings.Cut(digits, ".")
	if !isDigits(whole) || hasPoint && !isDigits(fraction) || len(fraction) > maxFractionDigits {
		return d, false
	}
	d = decimal{1, strings.TrimLeft(whole, "0"), strings.TrimRight(fraction, "0")}
	if text[0] == '-' && (d.whole != "" || d.fraction != "") {
		d.sign = -1
	}
	return d, true
}

// isDigits reports whether text consists of one or more digits.
func isDigits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}

// compareDecimals returns a negative number if a is less than b, a positive number if a is greater,
// and otherwise 0. It also reports whether both texts are numbers.
func compareDecimals(a, b string) (order int, areNumbers bool) {
	x, isNumber := parseDecimal(a)
	if !isNumber {
		return 0, false
	}
	y, isNumber := parseDecimal(b)
	if x.sign != y.sign {
		return x.sign, isNumber
	}
	return x.sign * cmp.Or(len(x.whole)-len(y.whole), strings.Compare(x.whole, y.whole), strings.Compare(x.fraction, y.fraction)), isNumber
}
