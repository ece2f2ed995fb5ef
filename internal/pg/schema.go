package pg

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Schema is the name of the PostgreSQL schema that holds gopush's tables and functions.
type Schema string

// DefaultSchema is the schema that is used if none is configured. All SQL in the source code uses
// this name, and [Schema.Expand] replaces it with the configured name.
const DefaultSchema Schema = "gopush"

var schemaName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

// Check returns an error if s cannot be used.
func (s Schema) Check() error {
	switch {
	case !schemaName.MatchString(string(s)):
		return fmt.Errorf("the schema name %q must have 1 to 63 lowercase letters, digits and underscores, and must not begin with a digit", s)
	case s == "public", s == "information_schema", strings.HasPrefix(string(s), "pg_"):
		return fmt.Errorf("the schema %q cannot be used, because gopush needs a schema of its own", s)
	}
	return nil
}

// Expand replaces the prefix "gopush." in sql with s.
func (s Schema) Expand(sql string) string {
	if s == DefaultSchema || s == "" {
		return sql
	}
	return strings.ReplaceAll(sql, "gopush.", s.identifier()+".")
}

func (s Schema) identifier() string { return pgx.Identifier{string(s)}.Sanitize() }
