// Package backends keeps the addresses of backends in the store.
//
// The gateway reserves some connections for the addresses that have sent an API key. With the stored
// addresses, backends can use that reserve after a restart, and on the other nodes when their own
// node stops. That is when they need it most, because all clients reconnect at once.
package backends

import (
	"context"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

const (
	// addressSet has one item for each address. Its name is the bytes of a fair.Address.
	addressSet = "backends:addresses"

	checkInterval = time.Second
	// loadInterval is the shortest time between two reads of the addresses.
	loadInterval = 5 * time.Second
	// renewInterval is how often the address of an active backend is stored again.
	renewInterval = time.Hour
	// storeTimeout is short, so that a failing store delays neither the start nor the shutdown
	// much.
	storeTimeout = 2 * time.Second
)

// Gateway is the part of gateway.Gateway that knows the backends.
type Gateway interface {
	// Backends returns until when each address may use the reserve.
	Backends() map[fair.Address]time.Time
	AddBackend(from fair.Address, until time.Time)
	NeedsBackends() bool
}

// A Keeper stores the addresses that have sent API keys to a gateway.
type Keeper struct {
	items   store.Items
	gateway Gateway
	saved   map[fair.Address]time.Time // the expiry times in the store
}

// New returns a Keeper.
func New(items store.Items, g Gateway) *Keeper {
	return &Keeper{items: items, gateway: g, saved: map[fair.Address]time.Time{}}
}

// Load gives the stored addresses to the gateway. Call it before the gateway accepts connections.
func (k *Keeper) Load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	found, err := k.items.ListItems(ctx, addressSet, "", "", 0)
	for _, it := range found {
		var address fair.Address
		copy(address[:], it.Name)
		k.gateway.AddBackend(address, it.Expires)
		k.saved[address] = it.Expires
	}
	return err
}

// Run stores new addresses until ctx ends. It stores them a last time before it returns. It reads
// the addresses of other nodes only while the gateway needs them, so an idle node reads nothing.
func (k *Keeper) Run(ctx context.Context) {
	var loaded time.Time
	for range sleep.Ticks(ctx, checkInterval) {
		k.save(ctx)
		if time.Since(loaded) >= loadInterval && k.gateway.NeedsBackends() {
			loaded = time.Now()
			// The error is ignored, because the node's status already reports a failing store. The
			// read is repeated when the gateway next needs the addresses.
			_ = k.Load(ctx)
		}
	}
	k.save(context.WithoutCancel(ctx))
}

// save stores the addresses that are new or due for renewal. If the store fails, the next call
// tries again.
func (k *Keeper) save(ctx context.Context) {
	stored := map[fair.Address]time.Time{} // the new value of k.saved, if the write succeeds
	var items []store.Item
	for address, until := range k.gateway.Backends() {
		// Each request of a backend moves its expiry. A new address has the zero time in k.saved, so
		// it is always due.
		isDue := until.Sub(k.saved[address]) >= renewInterval
		if !isDue {
			stored[address] = k.saved[address]
			continue
		}
		stored[address] = until
		items = append(items, store.Item{Set: addressSet, Name: string(address[:]), Version: until.Unix(), Expires: until})
	}

	if len(items) > 0 {
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		if err := k.items.PutItems(ctx, items); err != nil {
			return
		}
	}
	k.saved = stored
}
