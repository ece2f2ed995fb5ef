package measure

import (
	"context"
	"fmt"
)

// durableServer is a running server whose streams are measured.
type durableServer struct {
	*trial
	usesPushes  bool // stored pushes and their Server-Sent Events take the place of streams
	cannotClose bool // the server's version of the protocol has no closed streams
}

// startServer starts the named subject, and its store if that is shared.
func (cfg *DurableConfig) startServer(ctx context.Context, name string) (*durableServer, error) {
	s := &durableServer{trial: &trial{subject: &gopush{binary: cfg.Binary}}}
	c := cfg.Config
	switch name {
	case "gopush":
	case "push":
		s.usesPushes, s.layout.maxStored = true, 1_000_000
	case "other":
		s.subject = &gopush{binary: cfg.Other, other: true}
	case "reference":
		s.subject, c.Store = durableReference(), DefaultStore
	case "caddy":
		s.subject, c.Store, s.cannotClose = durableCaddy(), DefaultStore, true
	default:
		return nil, fmt.Errorf("there is no subject %q to measure", name)
	}
	if err := s.start(ctx, &c); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// durableReference returns the protocol's reference server, which tools/durablestreams starts. It
// syncs each append to disk.
func durableReference() *peer {
	return &peer{label: "reference", program: "durable-streams-reference", config: `{"port": PORT, "dataDir": "DIR/data"}`}
}

// durableCaddy returns Caddy with the protocol's plugin. It syncs each append to disk.
func durableCaddy() *peer {
	return &peer{
		label: "caddy", program: "durable-streams-caddy", args: []string{"run", "--adapter", "caddyfile", "--config"},
		config: `{
	admin off
	auto_https off
	persist_config off
	storage file_system DIR/caddy
}

:PORT {
	bind 127.0.0.1
	route /v1/stream/* {
		durable_streams {
			data_dir DIR/data
			max_file_handles 5000
		}
	}
}
`,
	}
}

// appendPath returns the path to which the chunks of a stream are posted.
func (s *durableServer) appendPath(stream int) string {
	if s.usesPushes {
		return fmt.Sprintf("/v1/push/answer-%d?expire=3600", stream)
	}
	return fmt.Sprintf("/v1/stream/answer-%d", stream)
}

// livePath returns the path at which a reader follows a stream from the given offset.
func (s *durableServer) livePath(stream int, offset string) string {
	if s.usesPushes {
		return fmt.Sprintf("/v1/sub?key=answer-%d", stream)
	}
	return s.appendPath(stream) + "?live=sse&offset=" + offset
}
