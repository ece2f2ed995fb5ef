package pg

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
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
		return nil, describeParseError(err)
	}
	return c, nil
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
