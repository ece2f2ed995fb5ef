package backends

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/server"
)

// twoTestNodes runs two test nodes at the same time, with the settings in a variable.
const twoTestNodes = `exec python - <<'END'
import os
from gopush.testing import Node

with Node(os.environ["SETTINGS"]) as first, Node(os.environ["SETTINGS"]) as second:
    for node in first, second:
        node.backend.push("k", "hello", expire=3600)
        assert len(node.wait_for_messages("k")) == 1
END`

func TestPythonTestNodesHaveTheirOwnPrefix(t *testing.T) {
	t.Parallel()
	variables, address := python.Variables(t), server.StartRedis(t).Addr
	settings := fmt.Sprintf("SETTINGS=store = 'redis'\nredis.allow_loss = true\nredis.address = [%q]", address)
	runScript(t, t.TempDir(), twoTestNodes, append(variables, settings))

	c := redis.NewClient(&redis.Options{Addr: address})
	defer c.Close()
	if left, err := c.Keys(t.Context(), "*").Result(); len(left) > 0 || err != nil {
		t.Errorf("Redis still has %q, error %v", left, err)
	}
}

func TestPythonTestNodesHaveTheirOwnSchema(t *testing.T) {
	t.Parallel()
	variables, db := python.Variables(t), server.SharedPostgres(t).NewDatabase()
	settings := fmt.Sprintf("SETTINGS=store = 'postgres'\npostgres.url = %q", db.URL())
	runScript(t, t.TempDir(), twoTestNodes, append(variables, settings))

	var left int
	db.Scan("SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'gopush%'", &left)
	if left > 0 {
		t.Errorf("the database still has %d schemas", left)
	}
}

func TestPythonTestNodeReadsTheOutboxOfTheDevelopersNode(t *testing.T) {
	t.Parallel()
	variables, db := python.Variables(t), server.SharedPostgres(t).NewDatabase()
	flags := append(testkit.PostgresFlags(db), "--postgres.outbox", "--auth", "token", "--jwt.hmac-secret", jwtSecret)
	developer := testkit.StartNode(t, flags...)
	db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
	db.Exec("SELECT gopush.push('other', 'text')")
	db.WaitFor("SELECT count(*) = 0 FROM gopush.outbox")
	if err := developer.Stop(); err != nil {
		t.Fatal(err)
	}

	db.Exec("SELECT gopush.push('k', 'text', expire => '1 hour')")
	settings := fmt.Sprintf("SETTINGS=store = 'postgres'\npostgres.outbox = true\npostgres.url = %q", db.URL())
	runScript(t, t.TempDir(), `exec python - <<'END'
import os
from gopush.testing import Node

with Node(os.environ["SETTINGS"]) as node:
    node.wait_for_messages("k", timeout=60)
END`, append(variables, settings))
	testkit.StartNode(t, flags...)
}
