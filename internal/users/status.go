package users

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/message"
)

// Status says whether a user is online.
type Status struct {
	User   string `json:"user"`
	Online bool   `json:"online"` // the user has an open connection to some node
	// LastSeen is when the user last had a connection, which is now for a user who is online. It is
	// nil if the user has had none within last_seen_keep.
	LastSeen *time.Time `json:"last_seen"`
}

// Gaps says in which ways a report on users may be incomplete.
type Gaps struct {
	// Missing lists the nodes that did not answer. Users who are connected only to these nodes are
	// reported as offline.
	Missing []string `json:"missing,omitempty"`
	// LastSeenError says why the store could not be read. Offline users then lack Status.LastSeen.
	LastSeenError string `json:"last_seen_error,omitempty"`
}

// Statuses is the response to POST /v1/users/online.
type Statuses struct {
	Users []Status `json:"users"`
	Gaps
}

// Statuses returns the status of each of the given users, in the same order. It succeeds even if
// nodes or the store do not answer; see Gaps. The error may wrap message.ErrUser or
// cluster.ErrOldNodes.
func (s *Service) Statuses(ctx context.Context, users []string) (Statuses, error) {
	result := Statuses{Users: make([]Status, len(users))}
	for i, user := range users {
		if err := message.CheckUser(user); err != nil {
			return Statuses{}, fmt.Errorf("users[%d]: %w", i, err)
		}
		result.Users[i].User = user
	}
	if err := s.cfg.Cluster.RequireNewNodes(); err != nil {
		return Statuses{}, err
	}
	// Ask the nodes before the store. A sighting that is being saved is then found in one of them.
	alive, err := s.addNodeStatuses(ctx, users, &result)
	if err != nil {
		return Statuses{}, err
	}
	if err := s.addStoredTimes(ctx, result.Users, alive); err != nil {
		result.LastSeenError = err.Error()
	}
	return result, nil
}

// addNodeStatuses adds to the result what the nodes know about the users. It returns the IDs of the
// processes that answered.
func (s *Service) addNodeStatuses(ctx context.Context, users []string, result *Statuses) (alive []string, err error) {
	rest, now := result.Users, s.nowMilli()
	for _, list := range splitUsers(users) {
		answers, missing, err := s.statusQuestion.Ask(ctx, "", list)
		if err != nil {
			return nil, err
		}
		for _, answer := range answers {
			answer.addTo(rest[:list.Count], now)
			alive = append(alive, answer.Process)
		}
		rest, result.Missing = rest[list.Count:], append(result.Missing, missing...)
	}
	slices.Sort(result.Missing)
	result.Missing = slices.Compact(result.Missing)
	return alive, nil
}

// addStoredTimes adds to the statuses of the offline users when the store has last seen them.
func (s *Service) addStoredTimes(ctx context.Context, statuses []Status, alive []string) error {
	var offline []string
	for i := range statuses {
		if !statuses[i].Online {
			offline = append(offline, statuses[i].User)
		}
	}
	if len(offline) == 0 || s.cfg.LastSeenKeep() == 0 {
		return nil
	}
	times, err := s.lastSeen.read(ctx, offline, alive)
	if err != nil {
		return err
	}
	for i := range statuses {
		if !statuses[i].Online {
			statuses[i].seenAt(times[0])
			times = times[1:]
		}
	}
	return nil
}

// seenAt moves st.LastSeen forward to the given time in Unix milliseconds, unless that is 0.
func (st *Status) seenAt(milli int64) {
	if milli != 0 && (st.LastSeen == nil || st.LastSeen.UnixMilli() < milli) {
		st.LastSeen = new(time.UnixMilli(milli).UTC())
	}
}

// nodeStatus is one node's answer about a userList.
type nodeStatus struct {
	Process string        `json:"process"`           // see lastSeen.process
	Online  []byte        `json:"online"`            // 1 for each user who is online, 0 for the others
	Unsaved map[int]int64 `json:"unsaved,omitempty"` // lastSeen.unsavedTime, by index in the list
}

func (s *Service) statusLocal(_ context.Context, list userList) ([]nodeStatus, error) {
	users := list.users()
	answer := nodeStatus{Process: s.lastSeen.process, Online: make([]byte, len(users)), Unsaved: map[int]int64{}}
	for i, user := range users {
		if s.gateway.HasUser(user) {
			answer.Online[i] = 1
		} else if at := s.lastSeen.unsavedTime(user); at != 0 {
			answer.Unsaved[i] = at
		}
	}
	return []nodeStatus{answer}, nil
}

// addTo adds the answer to the statuses of the users in the list. The time "now" is in Unix
// milliseconds.
func (a *nodeStatus) addTo(statuses []Status, now int64) {
	for i := range min(len(statuses), len(a.Online)) {
		if a.Online[i] != 0 {
			statuses[i].Online = true
			statuses[i].seenAt(now)
		} else {
			statuses[i].seenAt(a.Unsaved[i])
		}
	}
}

// userList is a list of users that fits into one frame of a link. The users are joined into one
// value, which is several times faster to encode and decode than an array in JSON.
type userList struct {
	Count  int    `json:"count"`
	Joined []byte `json:"joined"`
}

const (
	userSeparator = "\xff" // does not occur in UTF-8
	// maxListBytes leaves space for base64 in a frame of 1 MiB.
	maxListBytes = 640 << 10
)

// splitUsers returns the given users as lists, in order.
func splitUsers(users []string) (lists []userList) {
	for len(users) > 0 {
		count, size := 1, len(users[0])
		for ; count < len(users) && size+1+len(users[count]) <= maxListBytes; count++ {
			size += 1 + len(users[count])
		}
		lists = append(lists, userList{count, []byte(strings.Join(users[:count], userSeparator))})
		users = users[count:]
	}
	return lists
}

func (l userList) users() []string { return strings.Split(string(l.Joined), userSeparator) }
