package proof

import (
	"context"
	"fmt"
	"net/url"
	"strings"
)

// maxEdits is how often an editor edits one message at most.
const maxEdits = 4

// An editor pushes a message, edits it a few times, and then goes on to another key. Some of its
// messages have the names that other pushers replace, so edits and replacements race.
//
// For the checker, all versions of a message share push.name, even if the message has no name.
type editor struct {
	keys     []*keyLog
	versions []*push // the versions of the current message, oldest first
}

func (r *run) newEditor(number int, keys []*keyLog) *pusher {
	e := &editor{keys: keys}
	p := r.newPusher(number, &pushProtocol{name: "HTTP v1 with edit", idempotent: true, storedOnly: true, push: e.push})
	p.nextKey = func() *keyLog {
		if n := len(e.versions); n > 0 && n <= 1+p.rng.IntN(maxEdits) {
			return e.versions[0].key
		}
		e.versions = nil
		return randomKey(e.keys, p.rng)
	}
	return p
}

// plan decides whether the new push m is an original or an edit. All earlier versions have been
// acknowledged, because a pusher repeats a push with an idempotency key until it succeeds.
func (e *editor) plan(p *pusher, m *push) {
	switch {
	case len(e.versions) > 0:
		target := e.versions[p.rng.IntN(len(e.versions))]
		m.name, m.edits = target.name, target.id
		if m.key.removesMessages {
			m.expire = 1 // An edit keeps the expiry of the current version, which may be that near.
		}
	case m.key.removesMessages || p.rng.IntN(2) == 0:
		m.name = sharedName(m)
	default:
		m.name = fmt.Sprint("unnamed-", m.number)
	}
	e.versions = append(e.versions, m)
}

func (e *editor) push(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (int64, error) {
	if m.name == "" {
		e.plan(p, m)
	}
	if m.edits != 0 {
		id, err := p.pushV1To(ctx, fmt.Sprintf("http://%s/v1/push/%s?edit=%d", n.Admin, url.PathEscape(key.name), m.edits), m)
		if err == nil || !key.removesMessages || !strings.Contains(err.Error(), `"no_message"`) {
			return id, err
		}
		// The message was trimmed or has expired, so the push becomes a replacement.
	} else if m.name != sharedName(m) {
		return pushV1(ctx, p, n, key, m)
	}
	return p.pushV1WithQuery(ctx, n, m, "&replace="+m.name)
}
