// Package categories remembers the inbox categories that have got pushes although they have no
// namespace, so that an erasure finds their keys.
//
// An erasure derives a user's keys from the configured prefixes. If a backend pushes to
// "inbox:orders#42" before the operator has added "inbox:orders#", that prefix is stored here.
package categories

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// prefixSet has an item for each prefix, including its "#".
	prefixSet = "categories:undeclared"
	// maxPrefixes limits the prefixes, and thus the work of an erasure. Further ones are ignored.
	maxPrefixes = 100
)

// Config configures a Service. All fields are required.
type Config struct {
	Access  func() *auth.Access
	Store   store.Backend
	Timeout time.Duration // for each step
	Log     *slog.Logger
}

// Service remembers undeclared categories. It is safe for concurrent use.
type Service struct {
	cfg   Config
	added chan struct{} // capacity 1; wakes Run

	mu      sync.Mutex
	noted   map[string]bool // has at most one prefix more than the limit, which causes the warning
	unsaved []string
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, added: make(chan struct{}, 1), noted: map[string]bool{}}
}

func (s *Service) isUndeclared(key string) bool {
	access := s.cfg.Access()
	return access.IsUndeclaredCategory(key) && access.IsBesideCategories(key)
}

// Note must be called with the key of each push. It does not block.
func (s *Service) Note(key string) {
	if !s.isUndeclared(key) {
		return
	}
	prefix := key[:strings.LastIndexByte(key, '#')+1]
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.noted[prefix] && len(s.noted) <= maxPrefixes {
		prefix = strings.Clone(prefix) // The key may be part of a large request.
		s.noted[prefix] = true
		s.unsaved = append(s.unsaved, prefix)
		sleep.Signal(s.added)
	}
}

// Run stores the noted prefixes until ctx ends. While the store fails, it keeps trying.
func (s *Service) Run(ctx context.Context) {
	for {
		select {
		case <-s.added:
			for s.flush(ctx) != nil {
				if sleep.For(ctx, time.Second) != nil {
					return
				}
			}
		case <-ctx.Done():
			return
		}
	}
}

// flush stores the prefixes that were noted before the call. Only Run calls it.
func (s *Service) flush(ctx context.Context) error {
	s.mu.Lock()
	unsaved := slices.Clone(s.unsaved)
	s.mu.Unlock()
	for _, prefix := range unsaved {
		if err := s.save(ctx, prefix); err != nil {
			return err
		}
		s.mu.Lock()
		s.unsaved = s.unsaved[1:]
		s.mu.Unlock()
	}
	return nil
}

func (s *Service) save(ctx context.Context, prefix string) error {
	known, err := s.list(ctx)
	if err != nil {
		return err
	}
	for i := range known {
		if known[i].Name == prefix {
			return nil
		}
	}
	if len(known) >= maxPrefixes {
		s.cfg.Log.Warn("too many inbox categories have no namespace, so erasures keep the messages of this one", "prefix", prefix)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return s.cfg.Store.PutItems(ctx, []store.Item{{Set: prefixSet, Name: prefix}})
}

func (s *Service) list(ctx context.Context) ([]store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return s.cfg.Store.ListItems(ctx, prefixSet, "", "", 0)
}

// UserOf returns the user ID at the end of key. It returns "" if key is not in an undeclared
// category.
func (s *Service) UserOf(key string) string {
	if !s.isUndeclared(key) {
		return ""
	}
	return key[strings.LastIndexByte(key, '#')+1:]
}

// KeysOf returns the keys of user in undeclared categories that have or recently had messages. The
// error is one of the store.
func (s *Service) KeysOf(ctx context.Context, user string) (keys []string, _ error) {
	if strings.Contains(user, "#") { // Only the text after the last "#" of such a key names a user.
		return nil, nil
	}
	s.mu.Lock()
	prefixes := slices.Clone(s.unsaved)
	s.mu.Unlock()
	stored, err := s.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("list undeclared categories: %w", err)
	}
	for i := range stored {
		prefixes = append(prefixes, stored[i].Name)
	}
	for _, prefix := range prefixes {
		key := prefix + user
		if !s.isUndeclared(key) || message.CheckKey(key, message.MaxKeyBytes) != nil {
			continue
		}
		readCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
		info, err := s.cfg.Store.Info(readCtx, key)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("read a key of an undeclared category: %w", err)
		}
		if info.Last != 0 {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
