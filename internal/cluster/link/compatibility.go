package link

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Features added after the first version of the protocol. A feature is used only with nodes that
// announce it, because an unknown command ends a link.
const (
	featureRenew = "renew" // on request, the node proves again that it knows the cluster's secret
	// featureReach means that the node reports whether it can reach the asking node. When it
	// refuses a link, it also reports whether it owns keys.
	featureReach = "reach"
	// featureFeed means that the node accepts commands that one of its clients has sent to another
	// node, which forwards them with Link.FeedClient.
	featureFeed   = "feed"
	featureInform = "inform" // the node answers operators' queries from other nodes
	// featureUsers means that the node knows about users: it accepts the sender and the tags of a
	// message and the WakeAfter of a push, and answers queries about users and presence.
	featureUsers = "users"
	// featureLease means that the node disconnects its clients when it has been frozen or cut off,
	// and answers the requests of Links.Visit.
	featureLease = "lease"
	// featureStreams means that the node answers requests for streams, and keeps streams whole.
	featureStreams = "streams"
	// featureInbox means that the node knows marks, replacements, edits, schedules and phones.
	featureInbox = "inbox"
	// featureVersion6 means that the node runs version 0.6.0 or later.
	featureVersion6 = "0.6"
)

func features() []string {
	return []string{featureRenew, featureReach, featureFeed, featureInform, featureUsers, featureLease, featureStreams, featureInbox, featureVersion6}
}

// HoldsLease reports whether the node disconnects its clients when it has been frozen or cut off.
func (h Hello) HoldsLease() bool { return h.supports(featureLease) }

func (h Hello) supports(feature string) bool { return slices.Contains(h.Features, feature) }

func (h Hello) storeName() string {
	if h.Postgres {
		return "postgres"
	}
	return "redis"
}

// ErrDiffers means that two nodes cannot be in the same cluster because a setting differs that must
// be equal on all nodes.
var ErrDiffers = errors.New("some settings must be the same on all nodes of a cluster, but differ")

// CompareSettings returns an error that wraps ErrDiffers if the nodes a and b cannot be in the same
// cluster. That is the case if one node would not find the messages that the other stores, or would
// accept clients that the other rejects. A setting is not compared if either node omits it. A node
// omits a setting if it does not know the value yet or runs the previous version.
func CompareSettings(a, b Hello) error {
	var all []string
	differs := func(setting, ofA, ofB string) {
		all = append(all, fmt.Sprintf("%s: node %s has %s, node %s has %s", setting, quoteUntrusted(a.Name), ofA, quoteUntrusted(b.Name), ofB))
	}
	switch {
	// Only a node of the previous version of gopush leaves Auth empty. It also omits Prefix and
	// Store, so there is nothing to compare.
	case a.Auth == "" || b.Auth == "":
		return nil
	case a.Postgres != b.Postgres:
		differs("store differs", a.storeName(), b.storeName())
	case a.Prefix != b.Prefix:
		differs("redis.prefix differs", fmt.Sprintf("%q", a.Prefix), fmt.Sprintf("%q", b.Prefix))
	case a.Store != b.Store && a.Store != "" && b.Store != "":
		setting := "redis.address"
		if a.Postgres {
			setting = "postgres.url or postgres.schema"
		}
		differs(setting+" leads to different stores", "store "+quoteUntrusted(a.Store), "store "+quoteUntrusted(b.Store))
	}
	if a.Auth != b.Auth {
		differs("auth differs", quoteUntrusted(a.Auth), quoteUntrusted(b.Auth))
	}
	if all == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrDiffers, strings.Join(all, "; "))
}

// A node that owns no keys appends one of these suffixes to the error text when it refuses a link.
// Nodes of the previous version of gopush append no suffix.
const (
	noKeysSuffix   = " (the node that refuses owns no keys)"
	excludedSuffix = " (the node that refuses is kept out of the cluster)"
)

// refusedError is the error for a link that failed because the two nodes do not accept each other.
type refusedError struct {
	error
	joined   bool // the peer claims to own keys
	excluded bool // the peer is itself refused by nodes that own keys; see Hello.Excluded
}

func (e *refusedError) Unwrap() error { return e.error }

// Refused returns an error if the link is down because the two nodes cannot be in the same cluster,
// and reports whether the peer owns keys. The error is nil if the link is up or the peer is merely
// unreachable.
func (l *Link) Refused() (reason error, joined bool) {
	err := l.Err()
	if e, ok := errors.AsType[*refusedError](err); ok {
		return err, e.joined
	}
	for _, target := range []error{errSecret, errVersion, errUntrusted, ErrDiffers} {
		if errors.Is(err, target) {
			return err, false
		}
	}
	return nil, false
}

// RefusedByExcludedNode reports whether the link was refused by a node that cannot join the cluster
// itself, because nodes that own keys refuse it.
func (l *Link) RefusedByExcludedNode() bool {
	e, ok := errors.AsType[*refusedError](l.Err())
	return ok && e.excluded
}

// Untrusted reports whether the link is down because one end does not trust the other's
// certificate.
func (l *Link) Untrusted() bool { return errors.Is(l.Err(), errUntrusted) }

// Disconnect closes the link with the reason err, if it is up. The peer is then dialled again.
func (l *Link) Disconnect(err error) {
	if d := l.current.Load(); d != nil {
		d.close(err)
	}
}
