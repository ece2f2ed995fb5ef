package postgres_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit/server"
)

// wantProbe checks that Probe returns one finding for each of the texts.
func wantProbe(t *testing.T, db pg.Config, texts ...string) {
	t.Helper()
	got, err := postgres.Probe(t.Context(), postgres.Config{DB: db})
	if err != nil || !slices.EqualFunc(got, texts, func(f store.Finding, text string) bool { return strings.Contains(f.Problem, text) }) {
		t.Errorf("Probe() = %q, %v; want findings with %q", got, err, texts)
	}
}

func wantProbeError(t *testing.T, db pg.Config, text string) {
	t.Helper()
	if _, err := postgres.Probe(t.Context(), postgres.Config{DB: db}); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("Probe() = %v, want an error with %q", err, text)
	}
}

func TestProbeChecksRightsAndChangesNothing(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role, schema := db.NewRole("secret"), pg.Schema(db.Schema)
	owner, node := pg.Config{URL: db.URL(), Schema: schema}, pg.Config{URL: db.URLFor(role, "secret"), Schema: schema}
	wantMissing := func(sql string) {
		t.Helper()
		var found *string
		db.Scan("SELECT ("+schema.Expand(sql)+")::text", &found)
		if found != nil {
			t.Errorf("after the probe, %s is %s", sql, *found)
		}
	}
	wantProbeError(t, node, "gopush postgres sql")
	wantProbe(t, owner, "fsync")
	wantMissing("to_regnamespace('" + db.Schema + "')")

	db.Exec(pg.Script{Schema: schema, Parts: []pg.Part{postgres.Part()}, NodeRoles: []string{role}}.String())
	wantProbe(t, node, "fsync")
	wantMissing("SELECT id FROM gopush.terms")
	db.Exec(schema.Expand("REVOKE DELETE ON gopush.items FROM " + role))
	wantProbeError(t, node, "may not use "+db.Schema+".items")

	revision := fmt.Sprint("gopush.store_revision_", postgres.Part().Revision)
	db.Exec(schema.Expand("DROP INDEX " + revision))
	wantProbeError(t, node, "may not migrate")
	wantProbeError(t, node, "as the owner of the schema")
	wantProbe(t, owner, "fsync")
	wantMissing("to_regclass('" + revision + "')")

	db.Exec(schema.Expand("UPDATE gopush.formats SET format = 99"))
	wantProbeError(t, owner, "upgrade gopush")
}
