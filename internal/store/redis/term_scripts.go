package redis

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"sync"
)

// termScripts holds the scripts of one term. Each has a line with the term's loss and a hash of its
// servers, such as:
//
//	local lostUpTo, firstEpoch = nil, nil -- 5ba93c9d…
//
// So the scripts know the latest loss without an argument or a read. And a server that does not
// belong to the term has not cached them, so it refuses every call; see guard.go.
type termScripts struct {
	term

	mu       sync.Mutex
	byDigest map[string]script // by the digest of the script without the term
}

func newTermScripts(t term) *termScripts {
	return &termScripts{term: t, byDigest: map[string]script{}}
}

// bind returns the call with this term's version of its script. If t is nil, the call is unchanged.
func (t *termScripts) bind(call scriptCall) scriptCall {
	if t == nil {
		return call
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	digest := call.code().digest
	bound, found := t.byDigest[digest]
	if !found {
		bound = call.withPrelude(t.prelude())
		t.byDigest[digest] = bound
	}
	call.script = bound
	return call
}

// withPrelude returns a copy of sc that begins with the given line of Lua. That line comes second,
// because the first must remain the shebang with the flags.
func (sc script) withPrelude(line string) script {
	plain := sc.code()
	extended := newCode(strings.Replace(plain.text, "\n", "\n"+line, 1), plain.checksEvictions)
	sc.lazyCode = &lazyCode{func() *scriptCode { return extended }}
	return sc
}

// prelude returns the line of Lua that describes the term. lua/record.lua explains its variables.
//
// The guard depends on the Lua comment at the end, a hash of the term's servers. It gives every
// script a new digest when the servers change, so that no server has that script from an earlier
// term.
func (t term) prelude() string {
	values := "nil, nil"
	if t.loss.UpTo > 0 {
		values = fmt.Sprintf("'%s', %d", formatID(t.loss.UpTo), t.firstEpoch)
	}
	return fmt.Sprintf("local lostUpTo, firstEpoch = %s -- %x\n", values, sha1.Sum([]byte(t.servers.String())))
}
