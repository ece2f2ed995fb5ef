package pusher

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// socketID identifies a connection to the app's backend, which signs it. Clients see it as two
// numbers with a dot between them. A signature is valid for as long as its socket ID is in use, so
// the ID is random and never used again.
type socketID struct {
	// first is the same for all connections of a device. An event that excludes a socket is
	// compared only with this half, so that a replay does not show authors their own events. It is
	// never 0.
	first  uint64
	second uint64
}

func (id socketID) String() string {
	return strconv.FormatUint(id.first, 10) + "." + strconv.FormatUint(id.second, 10)
}

func newSocketID() socketID {
	var random [16]byte
	_, _ = rand.Read(random[:]) // Read never returns an error.
	return socketID{halfOf(random[:]), halfOf(random[8:])}
}

// halfOf returns a half of a socket ID, which is positive even as a signed number.
func halfOf(random []byte) uint64 { return binary.BigEndian.Uint64(random)>>1 | 1 }

// identifyDevice returns the first half of the socket IDs of a device, and the name under which its
// positions are saved. Both are hashes, because anybody who knows the device can move its
// positions. The name keeps only the time at which the device was created.
func identifyDevice(app *App, device string) (first uint64, name string) {
	hash := sha256.Sum256([]byte(app.ID + ":" + device))
	name = hex.EncodeToString(hash[16:])
	if created, ok := message.CreationOfDevice(device); ok {
		name = fmt.Sprintf("%013d-%s", created.UnixMilli(), name)
	}
	return halfOf(hash[:]), name
}

// exceptOf returns the message.Meta.Except of an event that excludes a socket. It returns 0 if the
// ID is empty, or is not one that a node has issued.
func exceptOf(socketID string) uint64 {
	if socketID == "" {
		return 0 // The error of ParseUint would cost most triggers an allocation.
	}
	first, _, _ := strings.Cut(socketID, ".")
	except, err := strconv.ParseUint(first, 10, 64)
	if err != nil {
		return 0
	}
	return except
}

// Excludes implements gateway.Excluding.
func (*Protocol) Excludes(s gateway.Session, except uint64) bool { return clientOf(s).is(except) }

// is reports whether except names this connection, or an earlier one of the same client.
func (c *client) is(except uint64) bool {
	return except == c.socket.first || c.resumed != nil && c.resumed.hadSocket(except)
}
