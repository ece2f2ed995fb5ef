package pusher

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/actions"
	"gopush/internal/gateway"
)

// The versions of the protocol that clients may ask for. They do not differ for a server.
const oldestVersion, newestVersion = 5, 7

const (
	appPath    = "/app/" // precedes the app key
	devicePath = "/s"    // precedes the name of a device
)

// IsClientPath reports whether a WebSocket handshake with the given path is meant for the Protocol.
// Clients open [PREFIX]/app/KEY, where PREFIX is their option wsPath.
func IsClientPath(path string) bool {
	return strings.Contains(path, appPath) && !strings.HasPrefix(path, "/v1/sub/")
}

// parsePath returns the app key in a path for which IsClientPath is true. If the prefix ends with
// /s/DEVICE, it also returns the device. Other prefixes name no device, because all clients behind
// a proxy may share them.
func parsePath(path string) (appKey, device string) {
	at := strings.LastIndex(path, appPath)
	prefix := strings.TrimSuffix(path[:at], "/")
	if slash := strings.LastIndexByte(prefix, '/'); slash >= 0 && strings.HasSuffix(prefix[:slash], devicePath) {
		device = prefix[slash+1:]
	}
	return path[at+len(appPath):], device
}

// Opened implements gateway.WebSocket. A wrong request is refused only after the handshake, because
// clients understand close codes, but not HTTP statuses.
func (p *Protocol) Opened(s gateway.Session, r *http.Request, do *gateway.Step) {
	c := &client{socket: newSocketID(), since: p.cfg.Clients.Stamp(), openedAt: uint32(time.Now().Unix())}
	s.SetState(c)
	appKey, deviceName := parsePath(r.URL.Path)
	app := p.cfg.Apps().ByAppKey(appKey)
	if code, err := checkHandshake(r, app, appKey); err != nil {
		c.closeCode, do.Close = code, gateway.BadHandshake
		do.Reply = appendError(do.Reply, code, "%v", err)
		return
	}
	c.app, c.keyIndex = app, uint8(app.indexOfKey(appKey))
	var device actions.Device
	if deviceName != "" && app.Resume > 0 {
		device.Keep = positionLifetime(app)
		c.socket.first, device.Name = identifyDevice(app, deviceName)
	}
	p.cfg.Clients.Confine(s, device)
	c.SchedulePing(s, maxSilence+rand.N(pongTimeout/3)) // The random delay spreads pings over time.
	data := fmt.Sprintf(`{"socket_id":"%v","activity_timeout":%d}`, c.socket, activityTimeout/time.Second)
	do.Reply = appendEvent(do.Reply, "pusher:connection_established", "", data)
}

// checkHandshake returns the close code and its explanation if a client must be refused. The app is
// that of appKey, or nil.
func checkHandshake(r *http.Request, app *App, appKey string) (code uint16, err error) {
	versionText := r.URL.Query().Get("protocol")
	switch version, err := strconv.Atoi(versionText); {
	case app == nil && (appKey == "" || strings.Contains(appKey, "/")):
		return codeWrongPath, errors.New("the path must end with /app/KEY")
	case app == nil:
		return codeUnknownApp, fmt.Errorf("no app has the key %.64q; see the setting [[pusher]]", appKey)
	case versionText == "": // Reverb and Soketi need no version, so some clients send none.
	case err != nil:
		return codeInvalidVersion, fmt.Errorf("the version of the protocol must be a number, such as %d", newestVersion)
	case version < oldestVersion || version > newestVersion:
		return codeUnsupportedVersion, fmt.Errorf("the versions of the protocol are %d to %d", oldestVersion, newestVersion)
	}
	return noCode, nil
}

// indexOfKey returns the index of the first credential with the given app key, or -1.
func (a *App) indexOfKey(appKey string) int {
	return slices.IndexFunc(a.Credentials, func(c Credential) bool { return c.Key == appKey })
}
