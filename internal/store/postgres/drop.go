package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store/pg"
)

// DropSchema drops the schema with all its data, if it exists. No node may use that schema.
func DropSchema(ctx context.Context, cfg pg.Config) error {
	cfg.MaxConnections = 1
	db, err := pg.Open(cfg)
	if err != nil {
		return err
	}
	defer db.Close()
	drop := "DROP SCHEMA IF EXISTS " + pgx.Identifier{string(db.Schema())}.Sanitize() + " CASCADE"
	return db.Run(ctx, pg.Local, pg.Statement{SQL: pg.LiftTimeoutsSQL}, pg.Statement{SQL: drop})
}
