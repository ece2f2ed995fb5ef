package admin

import (
	"strconv"

	"gopush/internal/message"
	"gopush/internal/web"
)

// errBadCursor is the error for an invalid pagination cursor in the query parameter "after".
var errBadCursor error = web.BadParameter("after must be the value of next from the previous page")

// parseChoice parses a parameter that has two allowed values, and reports whether its value is
// trueValue. An empty value means falseValue.
func parseChoice(value, name, trueValue, falseValue string) (bool, error) {
	switch value {
	case trueValue:
		return true, nil
	case falseValue, "":
		return false, nil
	}
	return false, web.BadParameter("%s is %s or %s", name, trueValue, falseValue)
}

const (
	defaultPageSize = 100
	maxPageSize     = 1000
)

// parsePageLimit parses the query parameter "limit", the maximum number of rows in a page.
func parsePageLimit(s string) (int, error) {
	if s == "" {
		return defaultPageSize, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > maxPageSize {
		return 0, web.BadParameter("limit is a number from 1 to %d", maxPageSize)
	}
	return n, nil
}

// orEmpty returns a non-nil copy of list, so that an empty list is encoded as [] rather than null.
func orEmpty[T any](list []T) []T { return append([]T{}, list...) }

// checkKey returns an error if key is not valid under the current settings.
func (cfg *Config) checkKey(key string) error {
	return message.CheckKey(key, cfg.Settings().MaxKeyBytes)
}
