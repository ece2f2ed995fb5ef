package users

import (
	"context"
	"strings"
	"time"

	"gopush/internal/base/sleep"
)

const (
	saveInterval      = time.Second
	heartbeatInterval = 5 * time.Second
	// renewInterval is how often the items of all online users are written again, so that they do not
	// expire. It is shorter if last_seen_keep is short.
	renewInterval = time.Hour
	renewsPerSave = 10 * itemsPerCall
	// finalSaveTimeout limits how long a node that stops waits for the store.
	finalSaveTimeout = 2 * time.Second
)

// saveLastSeen regularly saves when users were last seen, until ctx ends, and then once more.
func (s *Service) saveLastSeen(ctx context.Context) {
	heartbeat, renewed := time.Time{}, time.Now()
	for sleep.For(ctx, sleep.Aligned(saveInterval)) == nil {
		offline, _ := s.lastSeen.save(ctx) // The error has been logged and counted.
		s.announceLeft(ctx, offline)
		keep := s.cfg.LastSeenKeep()
		if keep == 0 || s.gateway.NumUsers() == 0 {
			continue
		}
		if time.Since(heartbeat) >= heartbeatInterval {
			heartbeat = time.Now()
			s.lastSeen.saveHeartbeat(ctx)
		}
		if time.Since(renewed) >= min(renewInterval, keep/4) && s.renewOnlineUsers(ctx) == nil {
			renewed = time.Now()
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalSaveTimeout)
	defer cancel()
	_, _ = s.lastSeen.save(ctx)
}

// renewOnlineUsers records that all users of this node are still online, so that their items in the
// store do not expire.
func (s *Service) renewOnlineUsers(ctx context.Context) error {
	count := 0
	for user := range s.gateway.Users() {
		s.recordIfOnline(user)
		count++
		if count%renewsPerSave != 0 {
			continue
		}
		offline, err := s.lastSeen.save(ctx)
		if err != nil {
			return err
		}
		s.announceLeft(ctx, offline)
	}
	return nil
}

// recordIfOnline records that user is online now, if the user has a connection to this node.
func (s *Service) recordIfOnline(user string) {
	// Read the clock first, so that the sighting is older than a disconnect that follows the check.
	if now := s.nowMilli(); s.gateway.HasUser(user) {
		s.lastSeen.recordOlder(user, sighting{now, true})
	}
}

// announceLeft tells the other nodes that this node has saved the given users as offline. A node
// that still has a connection of such a user saves the user as online again. Without that, if the
// other node were killed later, last_seen would show when the user left this node, which is too
// early.
func (s *Service) announceLeft(ctx context.Context, users []string) {
	for _, list := range splitUsers(users) {
		// The answers are ignored. A node that misses this query saves its users as online again in
		// its next call of renewOnlineUsers.
		s.inquire(ctx, leftTopic, list, func([]string) error { return nil })
	}
}

// answerLeft handles the query in which another node lists the users that it has saved as offline
// (see announceLeft). It records as online those users who are still connected to this node.
func (s *Service) answerLeft(_ context.Context, query string) ([]string, error) {
	for user := range strings.SplitSeq(query, userSeparator) {
		s.recordIfOnline(user)
	}
	return nil, nil
}
