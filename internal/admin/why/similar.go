package why

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxVariants bounds what has to be looked up for a long key.
const maxVariants = 2000

// Variants returns the keys for which key may be a typing error, the most likely first. They differ
// in letter case, separators, surrounding spaces, two swapped neighbors, or one missing, extra or
// wrong character. A digit is tried as a missing or wrong character only at digits and at the end
// of the key, and a letter from a to z only at or after letters.
func Variants(key string) (all []string) {
	add := func(variant string) {
		if variant != "" && variant != key && utf8.ValidString(variant) {
			all = append(all, variant)
		}
	}
	add(strings.TrimSpace(key))
	add(strings.ToLower(key))
	add(strings.ToUpper(key))
	for _, separator := range "-_:./" {
		add(strings.Map(func(r rune) rune {
			if strings.ContainsRune("-_:./ ", r) {
				return separator
			}
			return r
		}, key))
	}
	runes := []rune(key)
	for i := 1; i < len(runes); i++ {
		exchanged := slices.Clone(runes)
		exchanged[i-1], exchanged[i] = runes[i], runes[i-1]
		add(string(exchanged))
	}
	for i := range runes {
		add(string(slices.Delete(slices.Clone(runes), i, i+1)))
	}
	for i := range len(runes) + 1 {
		for digit := '0'; digit <= '9'; digit++ {
			if i < len(runes) && unicode.IsDigit(runes[i]) {
				wrong := slices.Clone(runes)
				wrong[i] = digit
				add(string(wrong))
			}
			if i == len(runes) || unicode.IsDigit(runes[i]) {
				add(string(slices.Insert(slices.Clone(runes), i, digit)))
			}
		}
	}
	for i := range len(runes) + 1 {
		isAfterLetter := i > 0 && unicode.IsLetter(runes[i-1])
		isLetter := i < len(runes) && unicode.IsLetter(runes[i])
		for letter := 'a'; letter <= 'z' && (isLetter || isAfterLetter); letter++ {
			if isLetter {
				wrong := slices.Clone(runes)
				wrong[i] = letter
				add(string(wrong))
			}
			add(string(slices.Insert(slices.Clone(runes), i, letter)))
		}
	}
	all = unique(all)
	return all[:min(len(all), maxVariants)]
}

// unique returns texts without repeated ones, in their order.
func unique(texts []string) []string {
	seen := make(map[string]bool, len(texts))
	return slices.DeleteFunc(texts, func(text string) bool {
		had := seen[text]
		seen[text] = true
		return had
	})
}
