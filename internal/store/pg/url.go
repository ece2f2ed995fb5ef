package pg

import (
	"cmp"
	"errors"
	"fmt"
	neturl "net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const urlForm = "the form is postgres://HOST:5432/DATABASE?user=USER"

// These variables detect and report a password that was parsed as a part of another parameter's
// value, where errors and logs could reveal it. That happens after an empty value, as in "user=
// password=secret", or after a wrong separator.
var (
	passwordKeyword      = regexp.MustCompile(`(?i)password\s*=`)
	errMisplacedPassword = errors.New("the password has become a part of the value before it; " +
		"leave out empty values, and separate parameters with & after the ? of a URL, or with spaces in a keyword string")
)

// CheckURL returns an error if url cannot be used. It reads the certificate files that url names.
// The error does not contain the password.
func CheckURL(url string) error {
	_, err := parseURL(url)
	return err
}

// A parsedURL is the driver's configuration, and the parameters of libpq that the driver lacks.
type parsedURL struct {
	*pgxpool.Config
	socket socketOptions
}

func parseURL(url string) (*parsedURL, error) {
	u := new(parsedURL)
	err := u.parse(url)
	if file, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("cannot read a file that the PostgreSQL URL names: %w", file)
	}
	if err != nil {
		return nil, fmt.Errorf("not a valid PostgreSQL URL: %w", err)
	}
	return u, nil
}

func (u *parsedURL) parse(url string) (err error) {
	if err := cmp.Or(checkForeignSyntax(url), checkSyntax(url)); err != nil {
		return err
	}
	if u.Config, err = parseWithDriver(url); err != nil {
		return err
	}
	// Without a host, the driver looks for a Unix socket, and so prepares no TLS.
	if addresses := u.ConnConfig.RuntimeParams["hostaddr"]; addresses != "" && needsHost(&u.ConnConfig.Config, addresses) {
		if u.Config, err = parseWithDriver(withHost(url, addresses)); err != nil {
			return err
		}
	}
	if err := u.takeLibpqParameters(); err != nil {
		return err
	}
	return cmp.Or(checkServerParameters(url, u.ConnConfig.RuntimeParams), u.checkUsable())
}

// checkSyntax returns an error for a URL that the driver would misread.
func checkSyntax(url string) error {
	// The driver would parse a URL with another scheme as a keyword/value string, and treat the
	// text before the first = as a parameter name. The server's error about that parameter would
	// then reveal the password.
	if keyword, _, _ := strings.Cut(url, "="); !hasScheme(url) && strings.ContainsAny(keyword, ":@/") {
		return errors.New("its scheme must be postgres or postgresql; " + urlForm)
	}
	if hasStrayAt(url) {
		return errors.New("percent-encode the characters @ / ? and # in the user, the password and the parameters, as %40 %2F %3F and %23")
	}
	return nil
}

func parseWithDriver(url string) (*pgxpool.Config, error) {
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		err = describeParseError(err)
		if passwordKeyword.MatchString(err.Error()) {
			return nil, errMisplacedPassword
		}
		return nil, err
	}
	if slices.ContainsFunc(publicValues(c.ConnConfig), passwordKeyword.MatchString) {
		return nil, errMisplacedPassword
	}
	return c, nil
}

// needsHost reports whether c has the driver's default host, which cannot stand for the addresses.
func needsHost(c *pgconn.Config, addresses string) bool {
	network, _ := pgconn.NetworkAddress(c.Host, c.Port)
	return network == "unix" || c.Host == "localhost" && strings.Contains(addresses, ",")
}

// withHost returns url with its hosts replaced.
func withHost(url, hosts string) string {
	switch {
	case !hasScheme(url):
		return url + " host='" + hosts + "'"
	case strings.Contains(url, "?"):
		return strings.TrimRight(url, "&") + "&host=" + neturl.QueryEscape(hosts)
	}
	return url + "?host=" + neturl.QueryEscape(hosts)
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
		return file
	}
	parse, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return errors.New(urlForm)
	}
	bare := *parse
	bare.ConnString = ""
	_, text, _ := strings.Cut(bare.Error(), ": ")
	reason, details, _ := strings.Cut(text, " (") // the details may quote a part of the URL
	switch {
	case strings.HasPrefix(details, "sslmode is invalid"):
		return errors.New("sslmode is invalid: it must be disable, allow, prefer, require, verify-ca or verify-full; require does not verify the server")
	case reason == "failed to configure TLS":
		return errors.New(text)
	case reason == "failed to parse as keyword/value":
		return errors.New(`in a keyword string, put a value with spaces in single quotes, and write \' for a quote; or use a URL: ` + urlForm)
	case reason != "failed to parse as URL":
	case strings.Contains(details, "key/value separator"):
		return errors.New("each parameter must be NAME=VALUE; percent-encode = and & in a value, such as the password, as %3D and %26")
	case strings.Contains(details, "percent-encoded"):
		return errors.New("percent-encode each % as %25 and each space as %20, also in the password; or give the password in postgres.password")
	case strings.Contains(details, "IPv6"):
		reason = "an IPv6 address must be in brackets, as in [::1]:5432"
	}
	return fmt.Errorf("%s; %s", reason, urlForm)
}
