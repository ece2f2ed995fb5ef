package link

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"gopush/internal/wire/resp"
)

// A refusal crosses the connection as one line of text:
//
//	accepting end: refusalError ─> "-CODE text SUFFIX" ─> dialling end: mismatchError
//
// The suffix gives the membership state of the refusing node. The refused node uses it to
// distinguish a refusal by a running cluster from a refusal by a node that is not a member either.

// A standing is a node's membership state: whether the node is part of the running cluster.
type standing int

const (
	ownsKeys   standing = iota // see Hello.Joined
	ownsNoKeys                 // it has not joined yet, or has left
	isExcluded                 // it cannot join; see Hello.Excluded
)

// A node that owns keys adds no suffix.
const (
	noKeysSuffix   = " (the node that refuses owns no keys)"
	excludedSuffix = " (the node that refuses is kept out of the cluster)"
)

func standingOf(h Hello) standing {
	switch {
	case h.Excluded:
		return isExcluded
	case !h.Joined:
		return ownsNoKeys
	}
	return ownsKeys
}

func (s standing) suffix() string {
	return [...]string{ownsKeys: "", ownsNoKeys: noKeysSuffix, isExcluded: excludedSuffix}[s]
}

// parseStanding returns the membership state given by the suffix of a refusal.
func parseStanding(text string) standing {
	switch {
	case strings.HasSuffix(text, excludedSuffix):
		return isExcluded
	case strings.HasSuffix(text, noKeysSuffix):
		return ownsNoKeys
	}
	return ownsKeys
}

// refusalError is a handshake error that the accepting end sends to the peer, as "-CODE text".
type refusalError struct {
	wrapped error
	code    string
	text    string
	peer    string // name of the refused node; set only if its secret was wrong
}

func (r *refusalError) Error() string { return r.text }
func (r *refusalError) Unwrap() error { return r.wrapped }

func newRefusal(target error, code, format string, args ...any) *refusalError {
	return &refusalError{wrapped: target, code: code, text: fmt.Sprintf(format, args...)}
}

// refusalWithStanding is like newRefusal, and adds the suffix for this node's membership state.
func (ls *Links) refusalWithStanding(target error, code, format string, args ...any) *refusalError {
	r := newRefusal(target, code, format, args...)
	r.text += standingOf(ls.cfg.Self()).suffix()
	return r
}

// maxDiscard limits the bytes that are read from a refused peer.
const maxDiscard = 1 << 20

// sendRefusal sends err to the peer and briefly waits for the peer to close. Closing with unread
// input would reset the connection, and the peer could lose the error.
func (in *input) sendRefusal(err error) {
	text := "ERR no link: " + err.Error()
	if r, ok := errors.AsType[*refusalError](err); ok {
		text = r.code + " " + r.text
	}
	in.conn.SetDeadline(time.Now().Add(closeTimeout))
	if _, err := in.conn.Write(resp.AppendError(nil, text)); err != nil {
		return
	}
	if half, ok := in.conn.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	io.Copy(io.Discard, io.LimitReader(in.conn, maxDiscard))
}

// mismatchError is the error of the dialling end if the two nodes do not accept each other.
type mismatchError struct {
	error
	peer standing
}

func (e *mismatchError) Unwrap() error { return e.error }

// parseRefusal returns the error for a line "-CODE text" from the peer, given without the hyphen.
func parseRefusal(line string) error {
	code, text, _ := strings.Cut(line, " ")
	switch code {
	case "VERSION":
		return &mismatchError{fmt.Errorf("%w: %s", errVersion, text), parseStanding(text)}
	case "SECRET":
		return &mismatchError{fmt.Errorf("%w: %s", errSecret, text), parseStanding(text)}
	case "DIFFERS":
		return &mismatchError{&wrappedError{text, ErrDiffers}, parseStanding(text)}
	}
	// A server that is in no cluster does not know the link command. Its error text quotes the
	// command's arguments, including this node's random nonce. Return a fixed text instead, or each
	// attempt to dial would be logged as a new error.
	if strings.HasPrefix(text, "unknown command") {
		return fmt.Errorf("%w: this server is in no cluster: %s", errHandshake, noRegistryHint)
	}
	return fmt.Errorf("%w: %s", errHandshake, line)
}
