package node

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"gopush/internal/actions"
	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/protocol/centrifuge"
	"gopush/internal/protocol/centrifuge/serverapi"
	"gopush/internal/store"
)

// openClients returns the service that carries out the requests of Centrifuge and Pusher clients.
func (n *features) openClients() *actions.Service {
	return actions.New(actions.Config{
		Guard:             n.access.guard,
		Gateway:           n.gateway,
		Keys:              n.keys,
		Presence:          n.presence,
		Quota:             n.quota,
		Log:               partLogger(n.log, "centrifuge"),
		SharedSince:       store.Created(n.storage.shared),
		PositionAfterLoss: n.hub.PositionAfterLoss,
		KeyPosition:       n.hub.KeyPosition,
		ForgetPosition:    n.positions.ForgetTemporary,
		PublishVersion: func(ctx context.Context, push message.Push, version int64, epoch string) error {
			return n.later.serverAPI.PublishVersion(ctx, push, version, epoch)
		},
	})
}

// openCentrifuge returns the protocol that serves the Centrifuge SDKs.
func (n *features) openCentrifuge(clients *actions.Service) *centrifuge.Protocol {
	cfg := centrifuge.Config{
		Clients:   clients,
		Keys:      n.keys,
		Positions: n.hub,
		Receipts:  n.inbox,
		Streams:   n.streamService,
		Ping:      time.Duration(n.settings.config().CentrifugePingInterval),
		Node:      n.name,
		Log:       partLogger(n.log, "centrifuge"),
	}
	if n.storage.shared != nil {
		cfg.Backlog = backlogReader{n.hub}.read
	}
	if n.member != nil {
		cfg.Forward = n.member.cluster.Peers().FeedClient
	}
	return centrifuge.New(cfg)
}

// backlogReader reads the messages that a Centrifuge client has missed, if they fit into one small
// read of the store.
type backlogReader struct{ hub *channel.Hub }

// read implements centrifuge.Backlog.
func (r backlogReader) read(ctx context.Context, key string, after int64) (messages []message.Message, bounds message.KeyBounds, isShort bool, err error) {
	messages, bounds, err = r.hub.BacklogWithBounds(ctx, key, after)
	if errors.Is(err, channel.ErrNotShort) {
		return nil, bounds, false, nil
	}
	return messages, bounds, true, err
}

// openServerAPI returns Centrifugo's server API.
func (n *features) openServerAPI(clients *actions.Service, protocol *centrifuge.Protocol) *serverapi.API {
	instance := rand.Text()
	cfg := serverapi.Config{
		Nodes:      n.peers(),
		Keys:       n.keys,
		Items:      n.storage.store,
		Gateway:    n.gateway,
		Log:        n.log,
		Centrifuge: protocol,
		Clients:    clients,
		Presence:   n.presence,
		Namespaces: n.settings.namespaces,
		EndWebPush: n.devices.Unsubscribe,
		Describe: func() serverapi.NodeInfo {
			stats := ownStats(n.hub, n.gateway)
			return serverapi.NodeInfo{
				UID:           instance,
				Name:          n.name,
				Version:       Version,
				Uptime:        int64(time.Since(n.started) / time.Second),
				Users:         n.gateway.NumUsers(),
				Keys:          stats.Keys,
				Subscriptions: stats.Subscriptions,
			}
		},
	}
	return serverapi.New(cfg)
}
