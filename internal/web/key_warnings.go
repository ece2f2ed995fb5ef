package web

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"gopush/internal/message"
)

var (
	errCutOffKey = errors.New("the key is a personal key without # and the user's ID, so the user does not get the message; in a URL, write # as %23")

	errMissingUser = errors.New("the user's ID in the key looks like a missing value, so probably no user gets the message; check the variable from which the key is built")

	errUndeclaredCategory = errors.New("the key's category has no namespace, so the user may be unable to read the message, and an erasure may keep it; " +
		"push to a namespace that has personal = true, or add that setting to this one if none of its keys is shared, " +
		"or add a namespace whose prefix is the key up to and including #")
)

// warnAboutKey returns the warning for a push to a key that was probably meant to be a personal
// key, or nil. It also logs the first undeclared category, because few backends look for warnings.
func (l *listener) warnAboutKey(key string) error {
	switch access := l.cfg.Settings().Access; {
	case access.IsCutOff(key):
		return errCutOffKey
	case endsInMissingValue(key) && access != nil && len(access.ReservedFor(key)) > 0:
		return errMissingUser
	case access.IsUndeclaredCategory(key):
		l.categoryWarning.Do(func() {
			prefix := key[:strings.LastIndexByte(key, '#')+1]
			l.cfg.Log.Warn("a backend pushes to an inbox category that has no namespace", "prefix", prefix)
		})
		return errUndeclaredCategory
	}
	return nil
}

// endsInMissingValue reports whether key ends in the text into which Python, JavaScript, Java or Go
// turns a missing or wrong value.
func endsInMissingValue(key string) bool {
	start := strings.LastIndexByte(key, '#') + 1
	switch key[start:] {
	case "None", "AnonymousUser", "undefined", "null", "NaN", "[object Object]", "[object Promise]", "<nil>":
		return true
	}
	return false
}

const cutOffPathHint = "the path seems to be cut off at a #, which a URL must have as %23"

// seemsCutOff reports whether key has probably lost a "#" and the ID of its user.
func (l *listener) seemsCutOff(key string) bool {
	access := l.cfg.Settings().Access
	return access != nil && (access.IsCutOff(key) || access.IsSurelyCutOff(key) || access.LacksOwner(key))
}

// checkURLKey is like checkKey for a key at the end of a URL, where an unescaped "#" cuts it off.
func (l *listener) checkURLKey(key string) (string, error) {
	// A key that lacks a required owner gets a more specific error later.
	if access := l.cfg.Settings().Access; access.IsSurelyCutOff(key) && !access.LacksOwner(key) {
		const text = `%w: %[2]q seems to be a key of the namespace "%[2]s#" that was cut off, so its messages would reach the wrong clients; in a URL, write # as %%23`
		return key, fmt.Errorf(text, message.ErrKey, key)
	}
	return l.checkKey(key)
}

// checkPathNotCutOff applies checkURLKey to a path that ends in its key. A path that goes on after
// the key is not cut off, so operators can still list and delete the messages of such a key.
func (l *listener) checkPathNotCutOff(rt *pathEntry, r *http.Request) (err error) {
	if rt.pattern == "/v1/keys/{key}" {
		return nil // serveKeyInfo refuses the key only if it has never held a message.
	}
	if key := r.PathValue("key"); strings.HasSuffix(rt.pattern, keyWildcard) && strings.HasSuffix(key, ":") {
		_, err = l.checkURLKey(key)
	}
	return err
}

// explainCutOffPath adds a hint to refusal if the path of r seems to have lost a "#" and all that
// follows it, so that the request has reached another route.
func (l *listener) explainCutOffPath(r *http.Request, refusal *Error) *Error {
	key := r.PathValue("key")
	if key != "" && strings.HasSuffix(r.URL.Path, key) && l.seemsCutOff(key) {
		refusal.Message += "; " + cutOffPathHint
	}
	return refusal
}
