package pg

import (
	"context"
	"fmt"
	"io/fs"
	"strings"

	"gopush/internal/store"
)

// Part is a set of tables and functions that is created and migrated as a whole, such as those of
// the store or of the outbox. The table "formats" records the installed version of each part.
type Part struct {
	Name   string // lowercase letters, such as "store"
	Format int    // the version of the part's tables and functions, starting at 1

	// SQL is the script that creates the part, or upgrades it to the version Format. It runs only
	// if the database has an earlier version or none, so the script for version 1 need not be
	// idempotent. It must not create the schema, or contain BEGIN or COMMIT statements. Afterwards,
	// the migration revokes the privileges of PUBLIC on all new functions.
	SQL string

	// AppFunctions lists the functions that apps may call, such as "gopush.push(text, text)".
	AppFunctions []string
}

// JoinSQL returns the contents of all files in files, in the order of their names. It is meant for
// embedded files, and panics if a file cannot be read.
func JoinSQL(files fs.FS) string {
	var texts []string
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, path)
		texts = append(texts, string(text))
		return err
	})
	if err != nil {
		panic(err)
	}
	return strings.Join(texts, "\n")
}

// Migrate creates or migrates the parts. Several nodes may call it at once. If all parts are
// current, it only reads. The error wraps store.ErrIncompatible if the server is too old, or if a
// part has a newer format.
func (db *DB) Migrate(ctx context.Context, parts ...Part) error {
	for _, part := range parts {
		format, err := db.format(ctx, part)
		if err == nil && format < part.Format {
			if err := db.WriteLocal(ctx, nil, db.Schema().migration(part)); err != nil {
				return fmt.Errorf("create or migrate the %s in the schema %s: %w", part.Name, db.Schema(), err)
			}
			format, err = db.format(ctx, part)
		}
		if err != nil {
			return err
		}
		if format > part.Format {
			return fmt.Errorf("%w: the %s in the PostgreSQL schema %s has format %d, and this gopush knows only formats up to %d; upgrade gopush",
				store.ErrIncompatible, part.Name, db.Schema(), format, part.Format)
		}
	}
	return nil
}

// format returns the format that part has in the database, or 0 if the part does not exist.
func (db *DB) format(ctx context.Context, part Part) (format int, err error) {
	// Check first that the table exists. Querying a missing table would write an error to the
	// server's log.
	var exists bool
	err = db.Read(ctx, Into(&exists), "SELECT to_regclass('gopush.formats') IS NOT NULL")
	if err == nil && exists {
		err = db.Read(ctx, Into(&format), "SELECT format FROM gopush.formats WHERE part = $1", part.Name)
	}
	return format, err
}

// migration returns a single SQL statement that creates or upgrades part. The statement does
// nothing if the database already has part.Format or a newer version.
func (s Schema) migration(part Part) string {
	return strings.NewReplacer(
		"{schema}", string(s),
		"{part}", part.Name,
		"{format}", fmt.Sprint(part.Format),
		"{sql}", s.Expand(strings.TrimSpace(part.SQL)),
	).Replace(s.Expand(migrationSQL))
}

const migrationSQL = `DO $migration$
DECLARE
    old_functions oid[];
    new_function regprocedure;
BEGIN
    -- One migration runs at a time. A migration that waits for a table makes all other users of the
    -- table wait, too, so it gives up soon.
    PERFORM pg_advisory_xact_lock(hashtextextended('gopush migration {schema}', 0));
    PERFORM set_config('lock_timeout', '3s', true);

    -- IF NOT EXISTS would need the right to create schemas even if the schema exists.
    IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = '{schema}') THEN
        CREATE SCHEMA "{schema}";
    END IF;
    IF NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = '{schema}' AND tablename = 'formats') THEN
        CREATE TABLE gopush.formats (part text PRIMARY KEY, format integer NOT NULL);
    END IF;
    IF EXISTS (SELECT FROM gopush.formats WHERE part = '{part}' AND format >= {format}) THEN
        RETURN;
    END IF;
    old_functions := ARRAY(SELECT oid FROM pg_proc WHERE pronamespace = '"{schema}"'::regnamespace);

    EXECUTE $part$
{sql}
$part$;

    FOR new_function IN
        SELECT oid FROM pg_proc
        WHERE pronamespace = '"{schema}"'::regnamespace AND oid <> ALL (old_functions)
    LOOP
        EXECUTE format('REVOKE ALL ON ROUTINE %s FROM PUBLIC', new_function);
    END LOOP;
    INSERT INTO gopush.formats VALUES ('{part}', {format})
    ON CONFLICT (part) DO UPDATE SET format = excluded.format;
END
$migration$`
