package stores

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"gopush/internal/config"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
)

// TestKeyName is the name of the API key that marks a node in an app's test. Such a node has
// random secrets, so a store that remembered them would refuse every later node.
const TestKeyName = "gopushtest"

// removalTimeout limits the removal of a test node's data.
const removalTimeout = 30 * time.Second

// IsTestNode reports whether the node has an API key with full access and the name TestKeyName.
func IsTestNode(cfg *config.Config) bool { return testSecret(cfg) != "" }

func testSecret(cfg *config.Config) string {
	for _, key := range cfg.FullAPIKeys() {
		if key.Name == TestKeyName {
			return key.Secret
		}
	}
	return ""
}

// TestNames returns the Redis prefix and the PostgreSQL schema that belong to the test node whose
// API key has the given secret. The Python SDK computes the same names. The prefix begins with the
// default one, to which the permissions of a Redis user may be limited.
func TestNames(secret string) (prefix, schema string) {
	name := fmt.Sprintf("test_%.8x", sha256.Sum256([]byte(secret)))
	return "gopush:" + name + ":", "gopush_" + name
}

// RemoveTestData removes the prefix or the schema of a test node that has closed its store. It does
// nothing for any other node, or if the prefix or schema is not the one that TestNames returns.
func RemoveTestData(ctx context.Context, cfg *config.Config) (err error) {
	if !IsTestNode(cfg) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removalTimeout)
	defer cancel()
	switch prefix, schema := TestNames(testSecret(cfg)); {
	case cfg.Store == "redis" && cfg.RedisPrefix == prefix:
		_, err = withRedisConfig(cfg, Env{}, func(rc redis.Config) (any, error) { return nil, redis.RemoveAll(ctx, rc) })
	case cfg.Store == "postgres" && cfg.PostgresSchema == schema:
		err = postgres.DropSchema(ctx, cfg.Postgres())
	}
	if err != nil {
		return fmt.Errorf("remove the data of the test node: %w", err)
	}
	return nil
}
