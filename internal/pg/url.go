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

// After an empty value, as in "user= password=secret", or after a wrong separator, the password
// becomes a part of another value.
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
	// The driver would take a URL with another scheme for a keyword string, and the text before its
	// first = for the name of a parameter. The server's error would then repeat the password.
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

// describeParseError returns the reason of err without the URL. The driver quotes the URL, and
// cannot always find the password in a malformed one.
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
