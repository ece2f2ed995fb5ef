package stores

import (
	"fmt"
	"slices"

	"gopush/internal/access/fingerprints"
	"gopush/internal/config"
)

func describeNode(cfg *config.Config, place, ownStore string) fingerprints.Node {
	return fingerprints.Node{Secrets: cfg.AccessSecrets(), Adopts: cfg.AdoptStore, Place: place, IsTemporary: IsTestNode(cfg), OwnStore: ownStore}
}

func redisPlace(cfg *config.Config) string {
	return fmt.Sprintf("%q %q %q %q", slices.Sorted(slices.Values(cfg.RedisAddress)), cfg.RedisSentinelMaster, cfg.RedisUsername, cfg.RedisPrefix)
}

// OutboxReader describes the configured node to its outbox.
//
// A test node shows no secrets, so the outbox neither remembers nor refuses it. It cannot have an
// outbox of its own, because the SQL of the app under test names the schema.
func OutboxReader(cfg *config.Config) fingerprints.Node {
	if IsTestNode(cfg) {
		return fingerprints.Node{}
	}
	return describeNode(cfg, cfg.Postgres().Place(), `set another postgres.url, or another schema, such as postgres.schema = "staging"`)
}
