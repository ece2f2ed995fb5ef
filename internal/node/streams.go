package node

import (
	"context"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/streams"
	"gopush/internal/protocol/durablestreams"
)

// openStreams creates n.streams. Call it when n.gateway and n.events exist.
func (n *Node) openStreams(cfg *config.Config) {
	sc := streams.Config{Store: n.storage.store, Publish: n.keys.Publish, Limits: n.settings.streamLimits, Now: n.faults.now()}
	if n.member != nil {
		sc.Outdated = n.member.cluster.Peers().WithoutStreams
	}
	scheduler := n.newStreamScheduler(cfg)
	sc.Schedule = scheduler.Add
	service := streams.New(sc)
	n.streamService = service
	n.hub.SetStreams(service)
	n.keys = keysWithStreams{n.keys, n.hub, service}
	n.tasks = append(n.tasks, func(ctx context.Context) { scheduler.Run(ctx, service) })
	n.streams = durablestreams.New(durablestreams.Config{
		Streams: service, Gateway: n.gateway, Settings: n.settings.web.Load, Admit: n.httpClients().StreamReader,
		OnRead: n.recordHistoryRead, Now: n.faults.now(),
	})
}

// keysWithStreams lets the service of streams delete keys, because any key may be a stream.
type keysWithStreams struct {
	keyService
	hub     streams.Keys
	streams *streams.Service
}

// Delete implements keyService.
func (k keysWithStreams) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	if len(ids) > 0 {
		return k.keyService.Delete(ctx, key, ids...)
	}
	return k.streams.DeleteMessages(ctx, k.hub, key)
}

// DeleteKeys implements keyService.
func (k keysWithStreams) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	return k.streams.DeleteKeys(ctx, k.hub, keys)
}

func (n *Node) newStreamScheduler(cfg *config.Config) *streams.Scheduler {
	sc := streams.SchedulerConfig{
		Items: n.storage.store, Nodes: n.peers(), Timeout: 2 * time.Duration(cfg.StoreTimeout), Now: n.faults.now(), Log: partLogger(n.log, "streams"),
	}
	if cfg.HasEvents() {
		sc.AppendEvents = n.events.log.Append
	}
	scheduler := streams.NewScheduler(sc)
	scheduler.Register(n.metrics)
	return scheduler
}

func (s *settings) streamLimits(key string) streams.Limits {
	policy := &s.namespaces().For(key).Streams
	return streams.Limits{MaxBytes: policy.MaxBytes, Lifetime: policy.Expire}
}
