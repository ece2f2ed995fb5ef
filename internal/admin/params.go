package admin

import (
	"strconv"

	"gopush/internal/message"
	"gopush/internal/web"
)

// ErrAfter is the error for an invalid parameter after.
var ErrAfter error = web.BadParameter("after is the next of the page before")

// isChosen parses a parameter that has two allowed values, and reports whether its value is chosen.
// An empty value means usual.
func isChosen(value, name, chosen, usual string) (bool, error) {
	switch value {
	case chosen:
		return true, nil
	case usual, "":
		return false, nil
	}
	return false, web.BadParameter("%s is %s or %s", name, chosen, usual)
}

const (
	usualPage = 100
	maxPage   = 1000
)

// pageLimit parses the parameter limit, the maximum number of rows in a page.
func pageLimit(s string) (int, error) {
	if s == "" {
		return usualPage, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > maxPage {
		return 0, web.BadParameter("limit is a number from 1 to %d", maxPage)
	}
	return n, nil
}

// orEmpty returns a non-nil copy of list, so that an empty list is encoded as [] rather than null.
func orEmpty[T any](list []T) []T { return append([]T{}, list...) }

// checkKey returns an error if key is not valid under the current settings.
func (cfg *Config) checkKey(key string) error {
	return message.CheckKey(key, cfg.Settings().MaxKeyBytes)
}
