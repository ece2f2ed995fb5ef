package pg

import (
	"fmt"
	"strings"
	"time"
)

// WithPatience returns c with connections that survive if the server takes no data for the given
// time. A tcp_user_timeout in the URL takes precedence.
func (c Config) WithPatience(d time.Duration) Config {
	parameter := fmt.Sprint("tcp_user_timeout=", d.Milliseconds())
	switch {
	case strings.Contains(c.URL, "tcp_user_timeout"):
	case !hasScheme(c.URL):
		c.URL = parameter + " " + c.URL
	case strings.Contains(c.URL, "?"):
		c.URL = strings.Replace(c.URL, "?", "?"+parameter+"&", 1)
		c.URL = strings.TrimRight(c.URL, "&")
	default:
		c.URL += "?" + parameter
	}
	return c
}
