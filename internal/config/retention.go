package config

import "cmp"

// defaultStoredPerKey is the limit on a key's messages if max_stored_per_key is not set.
const defaultStoredPerKey = 1000

// StoredPerKey returns how many messages a key keeps, unless its namespace has a limit.
func (c *Config) StoredPerKey() int { return cmp.Or(c.MaxStoredPerKey, defaultStoredPerKey) }

// SparedPerKey returns how many messages such a key keeps while a shared consumer group has not
// acknowledged them. It is 0 if the operator has set a limit, which then has no exception.
func (c *Config) SparedPerKey() int {
	if c.MaxStoredPerKey != 0 {
		return 0
	}
	return 100 * defaultStoredPerKey
}
