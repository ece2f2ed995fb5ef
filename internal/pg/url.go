package pg

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// These variables detect and report a password that was parsed as a part of another parameter's
// value, where errors and logs could reveal it. That happens after an empty value, as in "user=
// password=secret", or after a wrong separator.
var (
	passwordKeyword      = regexp.MustCompile(`(?i)password\s*=`)
	errMisplacedPassword = errors.New("not a valid PostgreSQL URL: the password has become a part of the value before it; " +
		"leave out empty values, and separate parameters with & after the ? of a URL, or with spaces in a keyword string")
)

// CheckURL returns an error if url cannot be used. It reads the certificate files that url names.
// The error does not contain the password.
func CheckURL(url string) error {
	_, err := parseURL(url)
	return err
}

func parseURL(url string) (*pgxpool.Config, error) {
	if err := checkForeignSyntax(url); err != nil {
		return nil, err
	}
	// The driver would parse a URL with another scheme as a keyword/value string, and treat the
	// text before the first = as a parameter name. The server's error about that parameter would
	// then reveal the password.
	if keyword, _, _ := strings.Cut(url, "="); !hasScheme(url) && strings.ContainsAny(keyword, ":@/") {
		return nil, errors.New("not a valid PostgreSQL URL: its scheme must be postgres or postgresql")
	}
	if hasStrayAt(url) {
		return nil, errors.New("not a valid PostgreSQL URL: percent-encode the characters @ / ? and # in the user, the password and the parameters, as %40 %2F %3F and %23")
	}
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		if err = describeParseError(err); passwordKeyword.MatchString(err.Error()) {
			return nil, errMisplacedPassword
		}
		return nil, err
	}
	if slices.ContainsFunc(publicValues(c.ConnConfig), passwordKeyword.MatchString) {
		return nil, errMisplacedPassword
	}
	if err := checkForeignParameters(c.ConnConfig.RuntimeParams); err != nil {
		return nil, err
	}
	return c, nil
}

// publicValues returns the parts of c that errors, logs or the server's log may show.
func publicValues(c *pgx.ConnConfig) []string {
	values := []string{c.Host, c.User, c.Database}
	for _, f := range c.Fallbacks {
		values = append(values, f.Host)
	}
	for name, value := range c.RuntimeParams {
		values = append(values, name, value)
	}
	return values
}

func hasScheme(url string) bool {
	return strings.HasPrefix(url, "postgres://") || strings.HasPrefix(url, "postgresql://")
}

// hasStrayAt reports whether url has an @ that does not end its user and password. In such a URL, a
// part of the password could be taken for the host or the database, and errors would show it.
func hasStrayAt(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	last := strings.LastIndex(rest, "@")
	return hasScheme(url) && last >= 0 && strings.ContainsAny(rest[:last], "@/?#")
}

// describeParseError returns an error that gives the reason for err but does not contain the URL.
// The driver's error quotes the URL, and the driver cannot always redact the password in a
// malformed URL.
func describeParseError(err error) error {
	if file, ok := errors.AsType[*os.PathError](err); ok {
		return fmt.Errorf("cannot read a file that the PostgreSQL URL names: %w", file)
	}
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		bare := *parse
		bare.ConnString = ""
		_, reason, _ := strings.Cut(bare.Error(), ": ")
		if !strings.HasPrefix(reason, "failed to configure TLS") {
			reason, _, _ = strings.Cut(reason, " (") // the details may quote a part of the URL
		}
		return fmt.Errorf("not a valid PostgreSQL URL: %s; the form is postgres://HOST:5432/DATABASE?user=USER", reason)
	}
	return errors.New("not a valid PostgreSQL URL")
}
