// Package grant has the permission that a client needs to use a key, on every protocol.
//
//	Credential ─> Request ─> Issuer.Grant ─> Grant ─┬─> Use: read or store
//	                              ^                 └─> gateway.Join.Admit: subscribe
//	                              └── asked again at each use
//
// A Request says what a client wants and what it has proved. Package authority decides about it,
// and the result is a Grant. Access can end while a request waits for a hook or for the store, so
// each use of a Grant repeats the decision. That does not block or allocate.
//
// A Grant lasts for one request. A subscription keeps no Grant, but only a compact form of the
// credential, so idle connections do not grow, and a delivery checks nothing. The code that ends a
// client's access must therefore also end its subscriptions.
package grant

import (
	"fmt"

	"gopush/internal/message"
)

// An Issuer decides about requests. *authority.Authority is the Issuer of a node. The methods do not
// block, and are safe for concurrent use.
type Issuer interface {
	// Stamp returns the value for Request.Since that stands for the present.
	Stamp() Stamp
	// Grant returns a Grant if r is valid now. The error is ErrRemoved, after which the client may
	// try again, or wraps message.ErrToken.
	Grant(r Request) (Grant, error)
}

// A Grant lets one client use one key. The zero value allows nothing.
type Grant struct {
	request Request
	issuer  Issuer
}

// New returns the Grant for a request that the issuer has accepted. Only an Issuer may call it.
func New(issuer Issuer, r Request) Grant { return Grant{r, issuer} }

// ForBackend returns a Grant with all rights, for a caller whose API key has been checked.
func ForBackend(key string) Grant {
	// A nil *Removals is a valid Issuer, which accepts every request. It differs from the nil Issuer
	// of the zero Grant, which allows nothing.
	var noRemovals *Removals
	return OnBehalfOf("", key, noRemovals)
}

// OnBehalfOf is like ForBackend, for a backend that stores something for user. The Grant ends when
// that user is removed from the key.
func OnBehalfOf(user, key string, removals *Removals) Grant {
	const allRights = ^Rights(0)
	r := Request{Key: key, Need: allRights, Rules: Backend, User: user, Since: removals.Stamp()}
	return Grant{request: r, issuer: removals}
}

// Key returns the key to which g grants access.
func (g Grant) Key() string { return g.request.Key }

// Credential returns the client's verified credential.
func (g Grant) Credential() message.Credential { return g.request.Credential }

// Request returns the request for which g was issued.
func (g Grant) Request() Request { return g.request }

var errMissing = fmt.Errorf("%w: the request has no grant for this", message.ErrToken)

// Check returns an error unless g has the given rights, and would still be issued. The errors are
// those of Issuer.Grant. Call it directly before a write, and read through Use.
func (g Grant) Check(need Rights) error {
	missingRights := need &^ g.request.Need
	if g.issuer == nil || missingRights != 0 {
		return errMissing
	}
	_, err := g.issuer.Grant(g.request)
	return err
}

// Use calls f with the key of g, and returns its results if g has the given rights both before and
// after the call. So a read that waits for the store cannot return a message that was pushed after
// the client's access has ended.
func Use[T any](g Grant, need Rights, f func(key string) (T, error)) (T, error) {
	var none T
	if err := g.Check(need); err != nil {
		return none, err
	}
	result, err := f(g.request.Key)
	if ended := g.Check(need); ended != nil {
		return none, ended
	}
	return result, err
}
