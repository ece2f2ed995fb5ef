package apps

import (
	"fmt"
	"net/url"
	"testing"

	"gopush/internal/testkit/server"
)

func TestErasureDeletesUndeclaredCategories(t *testing.T) {
	t.Parallel()
	n := startReleasedInboxNode(t)
	want := map[string]int{"inbox:orders#ada": 0, "inbox:orders#ben": 1, "inbox:orders#ada,ben": 1, "news:all#ada": 0}
	for key := range want {
		n.admin("POST", "/v1/push/"+url.PathEscape(key), "1", "")
	}
	n.admin("DELETE", "/v1/users/ada", "", "")
	for key, count := range want {
		if got := n.StoredMessages(key); len(got) != count {
			t.Errorf("after the erasure, %s has %d messages, want %d", key, len(got), count)
		}
	}
}

// The disk has room for the revocation, but not for the note that phones have left the keys.
func TestErasureOnAFullDiskDeletesWhatItCan(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	n := startInboxNode(t, "--store", "postgres", "--postgres.url", db.URL(), "--postgres.schema", db.Schema)
	keys := []string{"inbox:#ada", "inbox:likes#ada", "inbox:comments#ada"}
	for _, key := range keys {
		n.admin("POST", "/v1/push/"+url.PathEscape(key), "1", "")
	}
	db.Exec(fmt.Sprintf(`
		CREATE FUNCTION %[1]q.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER refuse BEFORE INSERT ON %[1]q.items
		FOR EACH ROW WHEN (new.set_name = 'phones') EXECUTE FUNCTION %[1]q.refuse()`, db.Schema))
	n.send("DELETE", n.AdminURL("/v1/users/ada"), "", 503, "the erasure is incomplete")
	for _, key := range keys {
		if got := n.StoredMessages(key); len(got) > 0 {
			t.Errorf("%s still has its message", key)
		}
	}
	db.Exec(fmt.Sprintf("DROP TRIGGER refuse ON %q.items", db.Schema))
	n.admin("DELETE", "/v1/users/ada", "", "")
}
