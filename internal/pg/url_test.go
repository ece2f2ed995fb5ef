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
