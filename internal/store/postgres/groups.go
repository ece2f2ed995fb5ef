package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/groups"
	"gopush/internal/store/pg"
)

// errDeliveryTooLarge means that a read has delivered nothing, because its messages exceed its
// byte limit.
var errDeliveryTooLarge = errors.New("the messages exceed the limit")

// outcomeError returns the error for an outcome that an SQL function has reported for a group.
func outcomeError(outcome string) error {
	switch outcome {
	case "ok":
		return nil
	case "no key":
		return message.ErrNoKey
	case "no group":
		return message.ErrNoGroup
	case "exists":
		return message.ErrGroupExists
	case "too many":
		return message.ErrTooManyGroups
	case "too large":
		return errDeliveryTooLarge
	case "conflict":
		return groups.ErrConflict
	}
	return fmt.Errorf("%w: the database reported the outcome %q", message.ErrUnknown, outcome)
}

// changeGroup durably runs a statement that takes a key, a group and args, and returns an outcome.
func (s *Store) changeGroup(ctx context.Context, sql, key, group string, args ...any) error {
	var outcome string
	if err := s.db.Write(ctx, pg.Into(&outcome), sql, append([]any{[]byte(key), []byte(group)}, args...)...); err != nil {
		return fmt.Errorf("change a group of %q: %w", key, err)
	}
	return outcomeError(outcome)
}

// CreateGroup implements store.Groups.
func (s *Store) CreateGroup(ctx context.Context, key, group string, last int64, create bool) error {
	return s.changeGroup(ctx, `SELECT gopush.create_group_v1($1, $2, $3, $4, $5, $6)`, key, group,
		last, create, s.maxGroups.Load(), s.now())
}

// SetGroup implements store.Groups. It is one statement, so that it takes effect between two
// deliveries, however busy the group is.
func (s *Store) SetGroup(ctx context.Context, key, group string, last int64) error {
	return s.changeGroup(ctx, `SELECT gopush.set_group_v1($1, $2, $3, $4)`, key, group, last, s.now())
}

// DestroyGroup implements store.Groups.
func (s *Store) DestroyGroup(ctx context.Context, key, group string) (bool, error) {
	err := s.changeGroup(ctx, `SELECT gopush.destroy_group_v1($1, $2)`, key, group)
	if errors.Is(err, message.ErrNoGroup) {
		return false, nil
	}
	return err == nil, err
}

// GroupsOf implements store.Groups.
func (s *Store) GroupsOf(ctx context.Context, key string) (found []message.Group, err error) {
	keyExists := false
	err = s.db.Read(ctx, func(row pgx.Rows) error {
		var g message.Group
		var name []byte
		err := row.Scan(&name, &g.Last, &g.Read, &g.Lag, &g.Consumers, &g.Pending)
		keyExists = true
		if name != nil {
			g.Name = string(name)
			found = append(found, g)
		}
		return err
	}, `SELECT * FROM gopush.list_groups_v2($1, $2, $3)`, []byte(key), s.now(), store.MaxCounted)
	switch {
	case err != nil:
		return nil, fmt.Errorf("list the groups of %q: %w", key, err)
	case !keyExists:
		return nil, message.ErrNoKey
	}
	return found, nil
}

// maxSharedAckIDs is the highest number of IDs with which an Ack shares a transaction.
const maxSharedAckIDs = 64

// An ack holds the arguments of a call of Ack.
type ack struct {
	key, group string
	ids        []int64
}

// Ack implements store.Groups. It does not wait for deliveries or for the acknowledgements of other
// messages.
func (s *Store) Ack(ctx context.Context, key, group string, ids ...int64) (removed int, err error) {
	if len(ids) > maxSharedAckIDs {
		removed, err = s.ackAlone(ctx, ack{key, group, ids})
	} else {
		removed, err = writeShared(ctx, &s.batched.acks, ack{key, group, slices.Clone(ids)})
	}
	if err != nil {
		return 0, fmt.Errorf("acknowledge messages of %q: %w", key, err)
	}
	return removed, nil
}

func (s *Store) ackAlone(ctx context.Context, a ack) (removed int, err error) {
	err = s.db.Write(ctx, pg.Into(&removed), `SELECT gopush.ack_v1($1, $2, $3)`, []byte(a.key), []byte(a.group), a.ids)
	return removed, err
}

// ackShared performs several calls of Ack in one transaction. It removes the pending entries one by
// one, because the entries of a group must be locked in ascending order.
func (s *Store) ackShared(ctx context.Context, acks []ack) []store.Result[int] {
	if len(acks) == 1 {
		removed, err := s.ackAlone(ctx, acks[0])
		return []store.Result[int]{{Value: removed, Err: err}}
	}

	var keys, names [][]byte
	var ids, indexes []int64
	for i, a := range acks {
		for _, id := range a.ids {
			keys, names = append(keys, []byte(a.key)), append(names, []byte(a.group))
			ids, indexes = append(ids, id), append(indexes, int64(i))
		}
	}

	const sql = `SELECT array_agg(index) FILTER (WHERE removed > 0) FROM (
			SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::bigint[], $4::bigint[]) u (key, name, mid, index)
			ORDER BY key, name, mid, index
		) u, LATERAL gopush.ack_v1(u.key, u.name, ARRAY[u.mid]) removed`
	var removers []int // has the index of an ack once for each entry that the ack has removed
	err := s.db.Run(ctx, pg.Durable,
		pg.Statement{SQL: useIndexesSQL},
		pg.Statement{SQL: lockGroupsToAckSQL, Args: []any{keys, names}},
		pg.Statement{SQL: sql, Args: []any{keys, names, ids, indexes}, Scan: pg.Into(&removers)})
	results := failAll[int](len(acks), err)
	for _, i := range removers {
		results[i].Value++
	}
	return results
}
