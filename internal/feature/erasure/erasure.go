// Package erasure deletes the data of a user. The file steps.go lists what it does, and package
// itemsets says what becomes of each set of items.
//
//	request: store the job ─> ban the user ─> steps ─┬─> delete the job
//	                │                                │ some steps are too long
//	                │ a crash or an error            v
//	leader:         └──────────────────────> the open steps of many jobs ─> delete the jobs
//
// A request deletes all data that it finds. The leader works later, when the user may have returned
// or the ID may belong to a new account. So it deletes only the data up to the job's cutoff. Every
// step is safe to repeat, also on two nodes at once.
//
// An erasure has these phases:
//
//	phase        who works  deletes data up to    ends when
//	stored       request    (nothing yet)         the user is banned
//	in request   request    no limit              each step has run once
//	taken over   leader     a cutoff that moves   no pushes wait, or the ID may be in use again
//	handed over  leader     the final cutoff      all steps are done
//
// A request that succeeds deletes its job, or hands it over if steps are still open. The leader
// takes a job over only if its request has failed, crashed or taken longer than takeOverAfter. It
// then bans the user if necessary, and repeats all steps in each attempt, because pushes may still
// arrive. The fields job.isInRequest and job.IsHandedOver mark the second and the last phase.
//
// A request reads only a little of the queues that are ordered by time. The leader searches them
// for many users at once, because an index by user would cost every push a write.
package erasure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/access/auth"
	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/events/keeper"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/send"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/outbox"
	"gopush/internal/feature/positions"
	"gopush/internal/feature/schedule"
	"gopush/internal/feature/streams"
	"gopush/internal/feature/usergroups"
	"gopush/internal/feature/users"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Config holds the parts of a node that have data of users. All fields are required, unless their
// comments say otherwise.
type Config struct {
	Items  store.Items // each call must have a timeout
	Nodes  peers.Nodes
	Jobs   *jobs.Runner
	Access func() *auth.Access
	Audit  func(auditlog.Action)
	Now    func() time.Time

	Users     *users.Service
	Outbox    *outbox.Relay // nil if the outbox is off
	Schedules *schedule.Service
	Index     Index
	Keys      Keys
	Streams   *streams.Service
	Tokens    *auth.Tokens
	ServerAPI KeyForgetter
	Versions  KeyForgetter
	KeyGroups store.Groups
	Groups    *usergroups.Service
	Positions *positions.Service
	Wake      *wake.Service
	Devices   *devices.Service
	Sender    *send.Service
	Pusher    Pusher
	Events    *keeper.Keeper // nil if events are off
	Quota     *quota.Limiter
}

// Keys reads and changes the keys of all nodes. *channel.Hub documents the methods.
type Keys interface {
	Position() int64
	Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error)
	Kick(ctx context.Context, key string, tags ...uint64) (int, error)
	Delete(ctx context.Context, key string, ids ...int64) (int, error)
	Trim(ctx context.Context, key string, keep int, minID int64) (int, error)
}

// An Index lists the keys that users own. *userkeys.Index documents the methods.
type Index interface {
	IsComplete(ctx context.Context) (bool, error)
	Page(ctx context.Context, user, prefix, after string, limit int) (keys []string, next string, err error)
	Forget(ctx context.Context, user string, keys []string) error
	Err() error
}

// A KeyForgetter deletes what a feature has stored about the deleted messages of a key.
type KeyForgetter interface {
	ForgetKey(ctx context.Context, key string) error
}

// Pusher is the part of *pusher.Webhooks that an erasure uses.
type Pusher interface {
	UserKey(user string) string
	Erase(ctx context.Context, user string) error
}

// Service erases users. It is safe for concurrent use.
type Service struct {
	cfg     Config
	barrier peers.Command[struct{}, struct{}] // see AwaitWork
	overdue atomic.Pointer[overdueJob]

	wholePage sync.Mutex // held by the one request that erases all keys of a page at once
}

// New returns a Service, and adds its queue to cfg.Jobs. Call it before the cluster runs.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg}
	s.barrier = peers.NewCommand(cfg.Nodes, "work.await", s.awaitLocalWork)
	cfg.Jobs.Add(jobs.Queue{
		Name: "erasures", Set: timerSet, Leader: events.Key, Times: jobs.Millis, Now: cfg.Now,
		Handle: s.resume, PageSize: jobsPerPass, Overdue: overdueAfter,
	})
	return s
}

// Erase bans user and deletes the user's data. If the result is pending, the leader does the rest.
// Repeating the call is safe. It fails like users.Service.Revoke. If the job has been stored by
// then, the leader finishes it, except after users.ErrTooManyRevocations.
func (s *Service) Erase(ctx context.Context, user string) (users.Erased, error) {
	if err := message.CheckUser(user); err != nil {
		return users.Erased{}, err
	}
	j, replaced, err := s.create(ctx, user)
	if err != nil {
		return users.Erased{}, fmt.Errorf("store the erasure: %w", err)
	}
	closed, err := s.ban(ctx, j)
	if errors.Is(err, users.ErrTooManyRevocations) {
		err = errors.Join(err, s.cancel(ctx, j, replaced))
	}
	if err != nil {
		return users.Erased{}, err
	}

	j.isInRequest = true
	j.Cutoff = noCutoff()
	s.runSteps(ctx, []*job{j})
	if j.err != nil {
		return users.Erased{}, j.err
	}
	if j.isOpen() {
		err = s.handOver(ctx, j)
	} else {
		err = s.remove(ctx, j)
	}
	closed.Missing = slices.Compact(slices.Sorted(slices.Values(append(closed.Missing, j.missing...))))
	warning := auth.KeptKeysWarning(s.cfg.Access().KeptPrefixes())
	return users.Erased{Closed: closed, Deleted: j.positions, Pending: j.isOpen(), Warning: warning}, err
}

// ban revokes the user's tokens and closes the user's connections, so that clients store no more
// data. That also removes the Web Push subscriptions, so it first notes their keys.
func (s *Service) ban(ctx context.Context, j *job) (users.Closed, error) {
	if err := s.noteRooms(ctx, j); err != nil {
		return users.Closed{}, fmt.Errorf("note the keys that the user has used: %w", err)
	}
	return s.cfg.Users.RevokeForErasure(ctx, j.user)
}

// handOver leaves the open steps of a request to the leader.
func (s *Service) handOver(ctx context.Context, j *job) (err error) {
	if j.Cutoff, err = s.newCutoff(ctx); err != nil {
		return err
	}
	j.IsHandedOver = true
	return s.save(ctx, j, s.nextPass())
}
