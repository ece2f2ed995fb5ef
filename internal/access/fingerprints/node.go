package fingerprints

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"gopush/internal/store"
)

// A node may use a store that knows one of its secrets. Any other node is refused, with an error
// that names an ID. If the operator puts that ID into the setting adopt_store, the node "adopts"
// the store, and may use it after all.
//
// An identity is the store's own ID (Store.Identity). Outboxes are checked by the same code, and
// all have the identity Outbox.

// A Node describes a node that wants to use a store or an outbox.
type Node struct {
	Secrets []string
	Adopts  string // the setting adopt_store: IDs, separated by commas; see Check
	// Place says where the node expects the data, such as the address of Redis. It is a part of the
	// ID that adopts a store. The identity would not be enough, because a restored dump has the
	// identity of its source, and adopting the dump must not admit the node to the source.
	Place string
	// IsTemporary keeps Admit from saving the fingerprints, which would lock out all later nodes.
	IsTemporary bool
	// OwnStore tells the operator how to give the node data of its own.
	OwnStore string
}

// foreignError matches store.ErrIncompatible, because neither waiting nor a restart helps.
type foreignError struct{ error }

func (foreignError) Is(target error) bool { return target == store.ErrIncompatible }

const foreignText = `the %s has been used with API keys or signing keys of which this node has none. It probably belongs to another environment, whose messages this node would read and erase.
  To give this node data of its own, %s.
  If the data is meant for this node, for example because you have replaced all secrets, start it once with:
    adopt_store = %q`

// Check returns an error that matches store.ErrIncompatible if n must not use the store that has
// the given identity, and the given items in Set. The store must know one of the secrets of n, or n
// must adopt the store.
func (n Node) Check(identity string, items []store.Item) error {
	known := parse(identity, items)
	if len(n.Secrets) == 0 || len(known) == 0 {
		return nil // There is nothing to compare.
	}
	if slices.ContainsFunc(n.Secrets, func(secret string) bool { return known[fingerprint(identity, secret)] }) {
		return nil
	}

	// A part of an ID may match on purpose: the ID of a store also adopts the outbox in its place.
	id := n.adoptionID(identity)
	if strings.Contains(n.Adopts, id) {
		return nil
	}

	if identity == Outbox {
		// The setting may already adopt a store in another place, so the advice adds to its value.
		advised := strings.TrimPrefix(n.Adopts+","+id, ",")
		return foreignError{fmt.Errorf(foreignText, "outbox", n.OwnStore, advised)}
	}
	return foreignError{fmt.Errorf(foreignText, "store", n.OwnStore, id)}
}

// adoptionID returns the ID that n.Adopts must contain to adopt a store or an outbox:
//
//	outbox   HASH, which is a hash of n.Place
//	store    HASH-IDENTITY
func (n Node) adoptionID(identity string) string {
	hash := fmt.Sprintf("%.8x", sha256.Sum256([]byte(n.Place)))
	if identity == Outbox {
		return hash
	}
	return hash + "-" + identity
}

// CheckStore is like Check, but reads the store.
func (n Node) CheckStore(ctx context.Context, s Store) error {
	if len(n.Secrets) == 0 || s.Identity() == "" {
		return nil
	}
	items, err := s.ListItems(ctx, Set, "", "", 0)
	if err != nil {
		return fmt.Errorf("read the fingerprints of secrets: %w", err)
	}
	return n.Check(s.Identity(), items)
}

// Admit is like CheckStore, but also saves the fingerprints of n if it admits n. It does not fail
// if the store refuses them, because a node must be able to start on a full store.
func (n Node) Admit(ctx context.Context, s SharedStore) error {
	identity := s.Identity()
	if len(n.Secrets) == 0 || identity == "" || n.IsTemporary {
		return n.CheckStore(ctx, s)
	}
	items, err := s.ListItems(ctx, Set, "", "", 0)
	if err != nil {
		return fmt.Errorf("read the fingerprints of secrets: %w", err)
	}

	// Of two environments that start on a new store at the same time, only one creates this item.
	// CreateItem returns that item to both, so Check refuses the other environment.
	if isNewStore := len(parse(identity, items)) == 0; isNewStore {
		own := findNew(identity, n.Secrets, nil)
		first := store.Item{Set: Set, Name: identity, Value: slices.Concat(own...)}
		if stored, _, err := s.CreateItem(store.WithReserve(ctx), first); err == nil {
			items = append(items, stored)
		}
	}
	if err := n.Check(identity, items); err != nil {
		return err
	}
	_ = Save(ctx, s, n.Secrets) // Run tries again.
	return nil
}
