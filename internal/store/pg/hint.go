package pg

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// AddHint appends advice for the operator to an error that a [DB] has returned. If there is no
// advice for the cause of err, it returns err unchanged.
func AddHint(err error) error {
	if hint := hintFor(err); hint != "" {
		return fmt.Errorf("%w; %s", err, hint)
	}
	return err
}

func hintFor(err error) string {
	const findPrimary = "the server is a standby, or default_transaction_read_only is on; postgres.url must name the primary, and may name its standbys too"
	const applySQL = `let an administrator apply the output of "gopush postgres sql --node-role ROLE" (with --schema if you have set postgres.schema)`
	if err == nil {
		return ""
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "in postgres.url, sslrootcert must name the CA that signed the server's certificate, and the host must be a name in that certificate"
	}
	switch Code(err) {
	case "28P01": // invalid_password
		return "check the user in postgres.url, and the password there or in postgres.password or postgres.password_file; invisible characters count, such as a space at the end, and in a URL, % must be percent-encoded as %25"
	case "28000": // invalid_authorization_specification
		return "check that the role exists and that pg_hba.conf admits it; if the server requires TLS or a client certificate, set sslmode, sslcert and sslkey in postgres.url"
	case "3D000": // invalid_catalog_name
		return "gopush creates its schema but no database, so run CREATE DATABASE, or name another database in postgres.url"
	case "55P03": // lock_not_available
		return "another transaction holds a lock; if it is not the migration of another node, find it in pg_stat_activity, and commit it or roll it back"
	case CodeDiskFull:
		return "enlarge the disk of the database"
	case CodeReadOnly:
		return findPrimary
	}
	switch {
	case isTooManyConnections(err):
		return "lower postgres.max_connections, raise the server's max_connections, or use PgBouncer"
	case errors.Is(err, ErrNoRights): // The objects exist, so the right CREATE would not help.
		return applySQL + ", or connect as the owner of the schema"
	case Code(err) == CodeNoRights:
		return applySQL + ", or give the role the right CREATE on the database"
	case errors.Is(err, pgconn.ErrReadOnlyConnection):
		return findPrimary
	case strings.Contains(err.Error(), "unsupported startup parameter"):
		return "the connection pooler does not pass this parameter on, so leave it out of postgres.url, or set it with ALTER ROLE"
	case strings.Contains(err.Error(), "not allowed in statement pooling mode"):
		return "set the connection pooler to transaction mode or session mode"
	case strings.Contains(err.Error(), refusedTLS) && Code(err) == "":
		return "turn on ssl in the server, or change sslmode in postgres.url if the network is trusted"
	}
	return ""
}
