package link

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"gopush/internal/wire/resp"
)

const (
	handshakeTime  = 5 * time.Second
	maxHandshakes  = 128 // concurrent handshakes on accepted connections
	nonceBytes     = 32
	secretHint     = "set the same cluster.secret on all nodes"
	versionHint    = "run the same version of gopush on all nodes"
	noClusterHint  = "set cluster.secret there, or take the node out of cluster.registry"
	noRegistryHint = "set cluster.registry there"
	wrongNodesHint = "see the advertise_admin of both"
)

var (
	errSecret    = errors.New("cluster secrets differ")
	errUntrusted = errors.New("TLS (cluster.tls = true)")
	errVersion   = errors.New("versions of links differ")
	errHandshake = errors.New("no handshake")
)

// refusal returns the metrics category of a handshake that failed with err.
func refusal(err error) Refusal {
	switch {
	case errors.Is(err, errSecret):
		return BadSecret
	case errors.Is(err, errVersion):
		return BadVersion
	case errors.Is(err, ErrDiffers):
		return Different
	}
	return BadHandshake
}

// party is one side of a handshake.
type party struct {
	name  string
	nonce []byte
}

// hello is the wire form of Hello. It is sent in the handshake and after each change.
type hello struct {
	Hello
	MaxMessageBytes int `json:"max_message_bytes"`
}

func (ls *Links) self() []byte { return ls.selfAs(false) }

func (ls *Links) selfAs(visitor bool) []byte {
	self := ls.cfg.Self()
	self.Features, self.Visit = features(), visitor
	text, err := json.Marshal(hello{self, int(ls.maxBytes.Load())})
	if err != nil {
		panic(err) // cannot happen: hello contains only plain values
	}
	return text
}

// news returns this node's encoded Hello, and reports whether it differs from the Hello that was
// sent in the connection's handshake.
func (ls *Links) news(in *input) (text string, changed bool) {
	now := ls.self()
	return string(now), !bytes.Equal(now, in.said)
}

// mac returns the proof that the sender of text, in the given role, knows secret. The proof is
// valid only for these two parties and their nonces.
func mac(secret []byte, role string, dials, accepts party, text []byte) []byte {
	h := hmac.New(sha256.New, secret)
	for _, part := range [][]byte{
		[]byte("gopush link"), []byte(strconv.Itoa(Version)), []byte(role),
		[]byte(dials.name), dials.nonce, []byte(accepts.name), accepts.nonce, text,
	} {
		var length [4]byte
		binary.BigEndian.PutUint32(length[:], uint32(len(part)))
		h.Write(length[:])
		h.Write(part)
	}
	return h.Sum(nil)
}

func newNonce() []byte {
	nonce := make([]byte, nonceBytes)
	rand.Read(nonce) // never fails
	return nonce
}

// greet performs the dialling side of the handshake with the named node, using secret.
func (ls *Links) greet(ctx context.Context, in *input, name string, secret []byte) (hello, error) {
	defer in.limitTime(ctx, handshakeTime)()
	me := party{ls.cfg.Self().Name, newNonce()}
	if err := in.say(command, Command, strconv.Itoa(Version), me.name, string(me.nonce)); err != nil {
		return hello{}, err
	}
	args, err := in.due("challenge", 3)
	if err != nil {
		return hello{}, err
	}
	peer := party{string(args[1]), []byte(string(args[2]))}
	switch {
	case peer.name != name:
		return hello{}, fmt.Errorf("%w: this is node %s, not %s: %s", errHandshake, peer.name, name, wrongNodesHint)
	case len(peer.nonce) != nonceBytes:
		return hello{}, fmt.Errorf("%w: a nonce of %d bytes", errHandshake, len(peer.nonce))
	}
	text := ls.selfAs(in.visits)
	in.said = text
	if err := in.say(command, "PROVE", string(mac(secret, "dials", me, peer, text)), string(text)); err != nil {
		return hello{}, err
	}
	if args, err = in.due("welcome", 3); err != nil {
		return hello{}, err
	}
	if !hmac.Equal(args[1], mac(secret, "accepts", me, peer, args[2])) {
		return hello{}, fmt.Errorf("%w: what node %s says is not proved: %s", errSecret, name, secretHint)
	}
	in.bond.dials, in.bond.accepts, in.bond.secret = me, peer, secret
	h, err := parseHello(args[2], name)
	if err != nil {
		return hello{}, err
	}
	if err := Differ(ls.cfg.Self(), h.Hello); err != nil {
		return hello{}, &exclusion{err, h.Joined, false}
	}
	return h, nil
}

// receive performs the accepting side of the handshake. If it fails, the caller sends the error to
// the peer.
func (ls *Links) receive(ctx context.Context, in *input) (hello, error) {
	defer in.limitTime(ctx, handshakeTime)()
	args, err := in.due(Command, 0)
	if err != nil {
		return hello{}, err
	}
	me := party{ls.cfg.Self().Name, newNonce()}
	peer, err := ls.asked(me.name, args)
	if err != nil {
		return hello{}, err
	}
	if err := in.say(push, "challenge", me.name, string(me.nonce)); err != nil {
		return hello{}, err
	}
	if args, err = in.due("PROVE", 3); err != nil {
		return hello{}, err
	}
	secret := ls.secretOf(args[1], peer, me, args[2])
	if secret == nil {
		return hello{}, ls.refuse(errSecret, "SECRET", "node %s does not accept the cluster secret of %s: %s", me.name, peer.name, secretHint).to(peer.name)
	}
	in.bond.dials, in.bond.accepts, in.bond.secret = peer, me, secret
	h, err := parseHello(args[2], peer.name)
	if err != nil {
		return hello{}, err
	}
	if err := Differ(ls.cfg.Self(), h.Hello); err != nil {
		return hello{}, ls.refuse(ErrDiffers, "DIFFERS", "%s", err)
	}
	if err := ls.checkListed(h.Hello); err != nil {
		return hello{}, err
	}
	text := ls.self()
	in.said = text
	return h, in.say(push, "welcome", string(mac(secret, "accepts", peer, me, text)), string(text))
}

// secretOf returns the accepted secret with which the dialling end computed proof, or nil if there
// is none.
func (ls *Links) secretOf(proof []byte, dials, accepts party, text []byte) []byte {
	for _, secret := range ls.secrets.all() {
		if hmac.Equal(proof, mac(secret, "dials", dials, accepts, text)) {
			return secret
		}
	}
	return nil
}

// asked validates the first command of a handshake and returns its sender.
func (ls *Links) asked(self string, args [][]byte) (party, error) {
	if len(args) < 3 {
		return party{}, refused(errHandshake, "ERR", "%s has a version, a name and a nonce", Command)
	}
	version, name := string(args[1]), string(args[2])
	switch {
	case version != strconv.Itoa(Version):
		return party{}, refused(errVersion, "VERSION", "node %s speaks version %d of links, %s version %s: %s", self, Version, printable(name), printable(version), versionHint)
	case len(args) != 4 || len(args[3]) != nonceBytes || name == "":
		return party{}, refused(errHandshake, "ERR", "%s has a version, a name and a nonce of %d bytes", Command, nonceBytes)
	case len(ls.secrets.all()) == 0:
		return party{}, refused(errHandshake, "CLUSTER", "node %s is in no cluster: %s", self, noClusterHint)
	}
	return party{name, []byte(string(args[3]))}, nil
}

// printable truncates and escapes untrusted input for use in a line of text.
func printable(word string) string {
	quoted := strconv.Quote(word[:min(len(word), 64)])
	return quoted[1 : len(quoted)-1]
}

// refusalError is a handshake error that is sent to the peer.
type refusalError struct {
	is   error
	code string
	text string
	peer string // name of the refused node; "" if it is not needed
}

func (r *refusalError) Error() string { return r.text }
func (r *refusalError) Unwrap() error { return r.is }

func refused(is error, code, format string, args ...any) *refusalError {
	return &refusalError{is: is, code: code, text: fmt.Sprintf(format, args...)}
}

// refuse is like the function refused. If this node owns no keys, it also appends a suffix to the
// error text that tells the peer so.
func (ls *Links) refuse(is error, code, format string, args ...any) *refusalError {
	r := refused(is, code, format, args...)
	switch self := ls.cfg.Self(); {
	case self.KeptOut:
		r.text += isKeptOut
	case !self.Joined:
		r.text += ownsNothing
	}
	return r
}

// to records the name of the refused node in r, and returns r.
func (r *refusalError) to(peer string) *refusalError {
	r.peer = peer
	return r
}

func parseHello(text []byte, name string) (h hello, err error) {
	if err := json.Unmarshal(text, &h); err != nil {
		return hello{}, fmt.Errorf("%w: %w", errHandshake, err)
	}
	if h.Name != name {
		return hello{}, fmt.Errorf("%w: node %s says that it is %s", errHandshake, printable(name), printable(h.Name))
	}
	return h, nil
}

// limitTime makes reads and writes fail after d or when ctx ends. The returned function removes the
// limit.
func (in *input) limitTime(ctx context.Context, d time.Duration) (end func()) {
	in.conn.SetDeadline(time.Now().Add(d))
	stop := context.AfterFunc(ctx, func() { in.conn.SetDeadline(time.Unix(1, 0)) })
	return func() {
		stop()
		in.conn.SetDeadline(time.Time{})
	}
}

// say writes a frame of words.
func (in *input) say(kind byte, words ...string) error {
	b := appendHead(nil, kind, len(words))
	for _, w := range words {
		b = resp.AppendBulk(b, w)
	}
	_, err := in.conn.Write(b)
	return err
}

// due reads the next handshake frame, which must arrive completely before the deadline. The frame's
// first element must equal the given word. The frame must have n elements in total, unless n is 0.
func (in *input) due(word string, n int) ([][]byte, error) {
	for {
		if err := in.refusedBy(); err != nil {
			return nil, err
		}
		args, err := in.next()
		switch {
		case err != nil && !in.refuses():
			return nil, fmt.Errorf("%w: %w", errHandshake, err)
		case args != nil && (string(args[0]) != word || n > 0 && len(args) != n):
			return nil, fmt.Errorf("%w: %s is due", errHandshake, word)
		case args != nil:
			return args, nil
		}
		in.makeRoom()
		read, err := in.conn.Read(in.buf[in.end:])
		if in.end += read; read == 0 && err != nil {
			return nil, fmt.Errorf("%w: %w", errHandshake, sameEachTime(err))
		}
	}
}

// sameEachTime removes the details of a read error that vary between attempts. Otherwise each
// attempt would be logged as a new error.
func sameEachTime(err error) error {
	if errors.Is(err, syscall.ECONNRESET) {
		return io.EOF
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "read" {
		return op.Err // without the addresses of the connection
	}
	return err
}

// refuses reports whether the buffer starts with an error instead of a frame.
func (in *input) refuses() bool { return in.start < in.end && in.buf[in.start] == '-' }

// refusedBy returns the error that the peer sent instead of a frame, once it has arrived
// completely.
func (in *input) refusedBy() error {
	if !in.refuses() {
		return nil
	}
	_, text, n, err := resp.ParseReply(in.buf[in.start:in.end], handBytes)
	if n == 0 || err != nil {
		return err
	}
	name, rest, _ := strings.Cut(string(text), " ")
	keptOut := strings.HasSuffix(rest, isKeptOut)
	joined := !keptOut && !strings.HasSuffix(rest, ownsNothing)
	switch name {
	case "VERSION":
		return &exclusion{fmt.Errorf("%w: %s", errVersion, rest), joined, keptOut}
	case "SECRET":
		return &exclusion{fmt.Errorf("%w: %s", errSecret, rest), joined, keptOut}
	case "DIFFERS":
		return &exclusion{&failure{rest, ErrDiffers}, joined, keptOut}
	}
	// The server's error text repeats this node's nonce and so differs each time. Replace it with a
	// fixed text, or each attempt would be logged as a new error.
	if strings.HasPrefix(rest, "unknown command") {
		return fmt.Errorf("%w: this server is in no cluster: %s", errHandshake, noRegistryHint)
	}
	return fmt.Errorf("%w: %s", errHandshake, text)
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", addr)
}

// unread initializes the buffer with bytes that were already read from the connection.
func (in *input) unread(b []byte) { in.buf, in.end = b, len(b) }

// turnAway sends err to the peer and briefly waits for the peer to close. Closing with unread input
// would reset the connection, and the peer could lose the error.
func (in *input) turnAway(err error) {
	text := "ERR no link: " + err.Error()
	if r := (*refusalError)(nil); errors.As(err, &r) {
		text = r.code + " " + r.text
	}
	in.conn.SetDeadline(time.Now().Add(lastWords))
	if _, err := in.conn.Write(resp.AppendError(nil, text)); err != nil {
		return
	}
	if half, ok := in.conn.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	io.Copy(io.Discard, io.LimitReader(in.conn, maxDiscard))
}

// maxDiscard limits the bytes that are read from a refused peer.
const maxDiscard = 1 << 20
