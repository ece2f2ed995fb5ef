package proof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit/server"
)

// outboxName is the name of the push protocol that calls gopush.push in a transaction. Its
// acknowledgement is the commit, so a message is stored only some time after it was acknowledged.
const outboxName = "outbox"

// newOutboxPusher returns a pusher that uses the outbox. It pushes only to keys whose messages are
// never removed, because the checks of gap notices assume that an acknowledged message is stored.
func (r *run) newOutboxPusher(number int) *pusher {
	p := r.newPusher(number, &pushProtocol{name: outboxName, storedOnly: true, hidesRetries: true, push: pushOutbox})
	keys := slices.DeleteFunc(slices.Clone(r.loadKeys()), func(k *keyLog) bool { return k.removesMessages })
	p.nextKey = func() *keyLog { return randomKey(keys, p.rng) }
	return p
}

// pushOutbox pushes in a transaction. Some transactions stay open for a while, so that they commit
// in another order than they began, and some are rolled back.
func pushOutbox(ctx context.Context, p *pusher, _ *Node, key *keyLog, m *push) (id int64, err error) {
	if p.database == nil || p.database.IsClosed() {
		if p.database, err = pgx.Connect(ctx, p.r.cfg.Topology.OutboxURL); err != nil {
			return 0, unsentError{err.Error()}
		}
	}
	tx, err := p.database.Begin(ctx)
	if err != nil {
		return 0, unsentError{err.Error()}
	}
	defer tx.Rollback(ctx) // A rollback that fails closes the connection.
	_, err = tx.Exec(ctx, "SELECT gopush.push($1::text, $2::text, expire => $3)", key.name, m.payload(), time.Duration(m.expire)*time.Second)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Severity == "ERROR" {
		return 0, unexpectedError{err.Error()} // The faults end connections, and fail no statement.
	} else if err != nil {
		return 0, unsentError{err.Error()}
	}
	switch p.rng.IntN(10) {
	case 0:
		return 0, unsentError{"rolled back"}
	case 1:
		sleep.For(ctx, randomDuration(p.rng, 200*time.Millisecond))
	}
	return 0, tx.Commit(ctx)
}

// awaitEmptyOutbox waits until the nodes have pushed all messages of the outbox, if there is one.
func (r *run) awaitEmptyOutbox(ctx context.Context) error {
	if r.cfg.Topology.OutboxURL == "" {
		return nil
	}
	if err := server.WaitForQuery(ctx, r.cfg.Topology.OutboxURL, "SELECT NOT EXISTS (SELECT FROM gopush.outbox)"); err != nil {
		return fmt.Errorf("the outbox is not empty after all faults were healed: %w", err)
	}
	return nil
}

// checkOutboxOrder checks that a message from the outbox follows the messages of all transactions
// that had committed before its own began.
func (c *keyChecker) checkOutboxOrder() {
	var committed []*push
	for _, m := range c.history {
		if m.number < 0 {
			continue
		}
		if p := *c.key.pushes[m.number]; p.protocol.name == outboxName && p.acked && p.maxCopies() == 1 {
			p.id = m.id
			committed = append(committed, &p)
		}
	}
	c.checkOrderOf(committed)
}
