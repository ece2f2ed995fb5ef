package apps

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/base/parallel"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const fleetSize = 10_000

// BenchmarkFleetReceipts lets 10,000 devices acknowledge a broadcast on their TLS connections, and
// fails if one is refused. The bytes are those of the TLS records of a receipt and its answer.
func BenchmarkFleetReceipts(b *testing.B) {
	b.Run("pebble", func(b *testing.B) { benchmarkFleetReceipts(b) })
	b.Run("redis", func(b *testing.B) {
		benchmarkFleetReceipts(b, "--store", "redis", "--redis.address", server.StartRedis(b).Addr)
	})
	b.Run("postgres", func(b *testing.B) {
		db := server.SharedPostgres(b)
		var first, last int64
		db.Scan("SELECT txid_current()", &first)
		benchmarkFleetReceipts(b, testkit.PostgresFlags(db)...)
		db.Scan("SELECT txid_current()", &last)
		b.ReportMetric(float64(b.N*fleetSize)/float64(last-first), "receipts/commit")
	})
}

func benchmarkFleetReceipts(b *testing.B, flags ...string) {
	cert, key, roots := testkit.SelfSigned(b, b.TempDir())
	addr := testenv.FreeAddress(b)
	flags = append(flags, "--public", testkit.TLSListener(addr, cert, key, ""), "--jwt.hmac-secret", testkit.JWTSecret, "--auth", "token", "--store-timeout", "2s")
	n := startBenchNode(b, testkit.BinaryPath(), flags)

	config := &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", CurvePreferences: []tls.CurveID{tls.X25519}}
	var traffic atomic.Int64
	fleet := make([]fleetDevice, fleetSize)
	forEach := func(concurrency int, f func(i int) error) {
		if err := parallel.Each(fleetSize, concurrency, f); err != nil {
			b.Fatal(err)
		}
	}
	forEach(16, func(i int) error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		b.Cleanup(func() { conn.Close() })
		return fleet[i].subscribe(tls.Client(meteredConn{conn, &traffic}, config), fmt.Sprintf("terminal-%05d", i))
	})

	var receiptBytes int64
	for b.Loop() {
		n.do("POST", "/v1/push/fleet", "{}", `"id"`)
		forEach(16, func(i int) error { return fleet[i].receive() })

		traffic.Store(0)
		forEach(fleetSize, func(i int) error { return fleet[i].acknowledge() })
		receiptBytes += traffic.Load()
	}
	b.ReportMetric(float64(receiptBytes)/float64(b.N*fleetSize), "bytes/receipt")
}

// meteredConn counts the bytes in both directions.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c meteredConn) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// A fleetDevice is a subscriber that is a user of its own.
type fleetDevice struct {
	name  string
	conn  net.Conn
	lines *bufio.Scanner
	last  struct{ MID int64 }
}

func (d *fleetDevice) subscribe(conn net.Conn, name string) error {
	d.name, d.conn, d.lines = name, conn, bufio.NewScanner(conn)
	claims := signer.MapClaims{"sub": name, "channels": []string{"fleet"}}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		return err
	}
	return d.exchange(testkit.EncodeCommand("sub", "fleet", "3600", token, "1"), "+h")
}

func (d *fleetDevice) receive() error {
	d.lines.Scan() // This line has the length of the message.
	d.lines.Scan()
	return json.Unmarshal(d.lines.Bytes(), &d.last)
}

func (d *fleetDevice) acknowledge() error {
	return d.exchange(fmt.Sprintf("ack %d %s\r\n", d.last.MID, d.name), fmt.Sprint("+k ", d.last.MID))
}

func (d *fleetDevice) exchange(request, want string) error {
	_ = d.conn.SetDeadline(time.Now().Add(5 * time.Minute)) // If this fails, so does the write.
	if _, err := io.WriteString(d.conn, request); err != nil {
		return err
	}

	d.lines.Scan()
	if got := d.lines.Text(); got != want {
		return fmt.Errorf("%s has got %q, %v; want %q", d.name, got, d.lines.Err(), want)
	}
	return nil
}
