package pg_test

import (
	"strings"
	"testing"

	"gopush/internal/pg"
)

// Errors and the node's status show the host, the user, the database and file names. A URL must
// therefore be refused if its password would be parsed as a part of one of these values.
func TestPasswordThatBecomesAnotherValueIsRefused(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"host=db user= password=hunter2",
		"host=db dbname= password = hunter2",
		"host= password=hunter2",
		"host=db sslmode=verify-full sslrootcert= password=hunter2",
		"host=db target_session_attrs= password=hunter2",
		"host=db default_query_exec_mode= password=hunter2",
		"host=db options= sslpassword=hunter2",
		"host=db;user=u;Password=hunter2",
		"host=db,user=u,password=hunter2",
		"postgres://db/app&password=hunter2",
		"postgres://db/app;password=hunter2",
		"postgres://db/app?user=u;password=hunter2",
		"postgres://db/app?user=u?password=hunter2",
		"postgres://db/app password=hunter2",
	} {
		if err := pg.CheckURL(url); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("CheckURL(%q) = %v, want an error without the password", url, err)
		}
	}
	for _, url := range []string{
		"password=hunter2 host=db",
		"host=db user='' password = 'password=1' sslpassword=x",
		"postgres://db/passwords?user=password&password=hunter2",
		"postgres://u:password=1@db/app",
	} {
		if err := pg.CheckURL(url); err != nil {
			t.Errorf("CheckURL(%q) = %v, want no error", url, err)
		}
	}
}

func TestURLForAnotherProgramIsRefused(t *testing.T) {
	t.Parallel()
	const url = "postgres://u:hunter2@db/app"
	for bad, want := range map[string]string{
		"DATABASE_URL=" + url:                   "name of a variable",
		`export DATABASE_URL="` + url + `"`:     "name of a variable",
		"url = '" + url + "'":                   "name of a variable",
		"PGHOST=db PGPASSWORD=hunter2":          "name of a variable",
		"jdbc:postgresql://db?password=hunter2": "remove jdbc:",
		url + "?schema=public":                  "postgres.schema",
		url + "?pgbouncer=true":                 `"pgbouncer" belongs to another driver`,
		"Host=db;Database=app":                  "another driver",
	} {
		if err := pg.CheckURL(bad); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("CheckURL(%q) = %v, want an error with %q and without the password", bad, err, want)
		}
	}
	for _, good := range []string{url + "?search_path=app&TimeZone=UTC", "TimeZone=UTC host=db", "password=a://b host=db"} {
		if err := pg.CheckURL(good); err != nil {
			t.Errorf("CheckURL(%q) = %v, want no error", good, err)
		}
	}
}
