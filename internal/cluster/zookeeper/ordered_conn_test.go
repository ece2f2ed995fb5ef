package zookeeper

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepliesAfterAReconnectWaitForTheWatches(t *testing.T) {
	t.Parallel()
	const opGetData = 4
	const requestDelay = 10 * time.Millisecond
	for _, tc := range []struct {
		name     string
		sessions int
		opcode   byte
		want     time.Duration
	}{
		{"first session", 1, opGetData, 0},
		{"watches", 2, opSetWatches, requestDelay},
		{"no watches", 2, opGetData, maxWatchesDelay},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			defer server.Close()
			go io.Copy(io.Discard, server)
			go server.Write([]byte{1})

			d := &dialer{conn: newOrderedConn(client)}
			for range tc.sessions {
				d.Connected()
			}
			request := []byte{opcodeOffset + 3: tc.opcode}
			timer := time.AfterFunc(requestDelay, func() { d.conn.Write(request) })
			defer timer.Stop()

			began := time.Now()
			_, err := d.conn.Read(make([]byte, 1))
			if took := time.Since(began); err != nil || took != tc.want {
				t.Errorf("%s: Read returned %v after %v, want a reply after %v", tc.name, err, took, tc.want)
			}
		})
	}
}
