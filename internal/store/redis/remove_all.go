package redis

import (
	"context"

	"github.com/redis/rueidis"
)

// RemoveAll deletes every Redis key that begins with cfg.Prefix. No node may use that prefix.
func RemoveAll(ctx context.Context, cfg Config) error {
	s, err := dial(&cfg)
	if err != nil {
		return err
	}
	defer s.pool.Close()
	masters, err := s.pool.listMasters(ctx)
	if err != nil {
		return err
	}
	for _, master := range masters {
		if err := removeMatching(ctx, master, escapeGlob(cfg.Prefix)+"*"); err != nil {
			return err
		}
	}
	return nil
}

func removeMatching(ctx context.Context, master rueidis.Client, pattern string) error {
	for cursor := uint64(0); ; {
		page, err := master.Do(ctx, master.B().Scan().Cursor(cursor).Match(pattern).Count(maxScanCount).Build()).AsScanEntry()
		if err != nil {
			return err
		}
		var commands []rueidis.Completed
		// One command cannot cover several slots of a Redis Cluster.
		for _, name := range page.Elements {
			commands = append(commands, master.B().Del().Key(name).Build())
		}
		for _, result := range master.DoMulti(ctx, commands...) {
			if err := result.Error(); err != nil {
				return err
			}
		}

		cursor = page.Cursor
		if cursor == 0 {
			return nil
		}
	}
}
