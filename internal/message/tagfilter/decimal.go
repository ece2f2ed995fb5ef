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
		return decimal{}, false
	}
	hasMinus := text[0] == '-'
	if hasMinus || text[0] == '+' {
		text = text[1:]
	}

	whole, fraction, hasPoint := strings.Cut(text, ".")
	if !isDigits(whole) || len(fraction) > maxFractionDigits {
		return decimal{}, false
	}
	if hasPoint && !isDigits(fraction) {
		return decimal{}, false
	}

	d = decimal{sign: 1, whole: strings.TrimLeft(whole, "0"), fraction: strings.TrimRight(fraction, "0")}
	isZero := d.whole == "" && d.fraction == ""
	if hasMinus && !isZero {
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
	x, ok := parseDecimal(a)
	if !ok {
		return 0, false
	}
	y, ok := parseDecimal(b)
	if !ok {
		return 0, false
	}
	if x.sign != y.sign {
		return x.sign, true // The positive number is the greater one.
	}

	// Without leading zeros, the longer whole part is the greater one.
	absoluteOrder := cmp.Or(
		len(x.whole)-len(y.whole),
		strings.Compare(x.whole, y.whole),
		strings.Compare(x.fraction, y.fraction),
	)
	return x.sign * absoluteOrder, true
}
