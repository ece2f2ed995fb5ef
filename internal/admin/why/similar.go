package why

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxVariants is the maximum number of keys that Variants returns. It bounds the number of lookups
// in the store for a long key.
const maxVariants = 2000

// Variants returns the keys that the user may have meant if key has a typing error, the most likely
// first. They differ from key in letter case, separators, surrounding spaces, two swapped adjacent
// characters, or one missing, extra or wrong character.
//
// To limit the number of variants, digits are inserted or substituted only where key has a digit,
// or added at its end. The letters a to z are inserted or substituted only at or after a letter.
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

// unique removes duplicates from texts, and keeps the order.
func unique(texts []string) []string {
	seen := make(map[string]bool, len(texts))
	return slices.DeleteFunc(texts, func(text string) bool {
		had := seen[text]
		seen[text] = true
		return had
	})
}
