package zookeeper

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestGrantedTimeoutIsTakenFromTheFirstResponse(t *testing.T) {
	t.Parallel()
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		server.Write(binary.BigEndian.AppendUint32(make([]byte, grantedTimeoutOffset), 4000))
		server.Write([]byte("the rest of the response"))
	}()
	d := newOfflineSession(t).dialer

	if _, err := io.ReadAll(iotest.OneByteReader(d.wrapConn(client))); err != nil {
		t.Fatal(err)
	}
	if got := d.timeout.Get(); got != 4*time.Second {
		t.Errorf("the session timeout is %v, want 4s", got)
	}
}

func TestReadOfASilentServerEndsWithinTheSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const none, shareOfOneServer = 0, sessionTimeout / 3 / 2
		for asked, want := range map[time.Duration]time.Duration{none: sessionTimeout, time.Second: time.Second, time.Hour: shareOfOneServer} {
			client, _ := net.Pipe()
			conn, started := newOfflineSession(t).dialer.wrapConn(client), time.Now()
			var deadline time.Time
			if asked != none {
				deadline = started.Add(asked)
			}

			conn.SetReadDeadline(deadline)
			_, err := conn.Read(make([]byte, 1))
			if took := time.Since(started); took != want {
				t.Errorf("with a deadline in %v, Read() = %v after %v, want a timeout after %v", asked, err, took, want)
			}
		}
	})
}
