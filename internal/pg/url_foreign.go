package pg

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// The driver takes NAME=URL for a keyword string with one unknown parameter, and would connect to
// the default server. The expression matches an uppercase name, or any name before a URL.
var assignment = regexp.MustCompile(`^\s*(export\s+)?([A-Z][A-Z0-9_]*\s*=|[\w.-]+\s*=\s*["']?(jdbc:)?postgres[\w+]*://)`)

// checkForeignSyntax returns an error if url was written for another program.
func checkForeignSyntax(url string) error {
	switch {
	case assignment.MatchString(url):
		return errors.New("not a valid PostgreSQL URL: it begins with the name of a variable, as in DATABASE_URL=; give only the value")
	case strings.HasPrefix(url, "jdbc:"):
		return errors.New("not a valid PostgreSQL URL: remove jdbc: from its beginning")
	}
	return nil
}

// checkForeignParameters returns an error for the well-known parameters of other drivers. The
// driver would send them to the server, which would refuse every connection.
func checkForeignParameters(parameters map[string]string) error {
	for name := range parameters {
		advice := "leave it out"
		switch strings.ToLower(name) {
		case "schema", "currentschema":
			advice = "leave it out; postgres.schema names the schema of gopush"
		case "connection_limit":
			advice = "set postgres.max_connections instead"
		case "ssl", "sslaccept", "sslfactory":
			advice = "use sslmode instead"
		case "host", "server":
			advice = "the form is postgres://HOST:5432/DATABASE?user=USER"
		case "pgbouncer", "pool_timeout", "socket_timeout", "statement_cache_size", "preparethreshold", "uselibpqcompat":
		default:
			continue
		}
		return fmt.Errorf("not a valid PostgreSQL URL: the parameter %q belongs to another driver; %s", name, advice)
	}
	return nil
}
