package config

// IsLocalOnly reports whether clients need no token merely because they are on the node's machine.
// The node must then keep out the clients that a proxy or a browser brings from elsewhere.
func (c *Config) IsLocalOnly() bool { return c.Auth == "none" && !c.PublicWithoutAuth }

// NeedsAPIKeyOnLoopback reports whether programs on the node's machine need an API key. By default
// they do once there is an API key with all rights, with which they can still do everything. A
// file for such keys counts even if it is empty, because a failed deploy must not open the node.
func (c *Config) NeedsAPIKeyOnLoopback() bool {
	expectsKey := len(c.APIKeys) > 0 || c.APIKeysFile != ""
	return c.APIKeysOnLoopback == True || c.APIKeysOnLoopback == Auto && expectsKey
}
