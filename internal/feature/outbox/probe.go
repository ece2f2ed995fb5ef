package outbox

import (
	"context"
	"errors"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const missingFunctions = "the SQL functions are outdated: the option priority is missing, and perhaps replace, schedule and cancel"

// oldestPart returns the oldest revision of the outbox's schema with which the relay works. An
// upgraded node can use it until a database administrator migrates the schema.
func oldestPart() pg.Part {
	part := Part()
	part.Revision = 1
	return part
}

// Probe finds out whether a node could relay the outbox of a database, and returns the guarantees
// that are weaker there. An error means that a node could not, and says what to change. Probe
// changes nothing, and is safe beside running nodes.
func Probe(ctx context.Context, cfg pg.Config) ([]store.Finding, error) {
	cfg.MaxConnections = 1
	db, err := pg.Open(cfg)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	findings, err := db.Probe(ctx, Part())
	if errors.Is(err, pg.ErrNoRights) {
		if findings, oldestErr := db.Probe(ctx, oldestPart()); oldestErr == nil {
			return append(findings, store.Finding{Problem: missingFunctions, Advice: describe(err).Error()}), nil
		}
	}
	return findings, describe(err)
}
