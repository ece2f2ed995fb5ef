package stores

import (
	"testing"

	"gopush/internal/config"
	"gopush/internal/store/redis"
)

func TestRedisUsesVerifiedTLSOnlyIfItIsSet(t *testing.T) {
	t.Parallel()
	for _, usesTLS := range []bool{false, true} {
		cfg := config.Default()
		cfg.RedisTLS = usesTLS
		got, err := withRedisConfig(&cfg, Env{}, func(rc redis.Config) (redis.Config, error) { return rc, nil })
		if err != nil || (got.TLS != nil) != usesTLS || usesTLS && got.TLS.InsecureSkipVerify {
			t.Errorf("redis.tls = %t gives %+v, %v", usesTLS, got.TLS, err)
		}
	}
}
