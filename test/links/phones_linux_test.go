package links

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

const (
	socketLimit = 64 << 20 / 8
	absence     = 10 * time.Second // how long a tunnel or a stall lasts
	maxCrowds   = 3                // more crowds at once would starve the simulated links of CPU time
)

// crowdLoad is what each phone of a crowd gets. Every load exceeds socketLimit.
type crowdLoad struct {
	name                string
	phones, count, size int
}

// A node with 64 MiB resets no phone, stays within its limit, and serves another key meanwhile.
// With -v, the test prints times and bytes, which -links.gopush compares with those of another
// release.
func TestAloneCrowdsOfPhones(t *testing.T) {
	testenv.Slow(t)
	testenv.Need(t, "network namespaces", lab.CheckPrerequisites)
	t.Parallel()
	loads := []crowdLoad{{"small", 500, 10, 2000}, {"large", 250, 1, 100_000}, {"private", 500, 1, 20_000}, {"backlog", 250, 300, 300}}
	places := make(chan struct{}, maxCrowds)
	for i, kind := range []string{"healthy", "slow", "tunnel", "stalled", "vanished"} {
		for j, load := range loads {
			for k, transport := range []string{"tcp", "tls"} {
				t.Run(kind+"/"+load.name+"/"+transport, func(t *testing.T) {
					if i%len(loads) != j || i%2 != k {
						testenv.Repetition(t)
					}
					t.Parallel()
					places <- struct{}{}
					t.Cleanup(func() { <-places })

					startCell(t, kind, transport == "tls").serveCrowd(kind, load)
				})
			}
		}
	}
}

// cell is a site on which each connection has a link of its own.
type cell struct{ *site }

func startCell(t *testing.T, kind string, hasTLS bool) cell {
	speed, delay := 5_000_000/8, 100*time.Millisecond
	if kind == "slow" {
		speed, delay = bytesPerSecond, roundTrip
	}
	link, err := lab.NewLink(speed, delay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	link.SeparateConnections()
	if kind == "stalled" {
		// The phones' own buffers must not take all output.
		err := link.Client.Command("sh", "-c", "echo 4096 8192 8192 > /proc/sys/net/ipv4/tcp_rmem").Run()
		if err != nil {
			t.Fatal(err)
		}
	}

	s := &site{hasTLS: hasTLS, t: t, link: link}
	public := s.addr()
	if hasTLS {
		certFile, keyFile, _ := testkit.SelfSigned(t, t.TempDir(), net.ParseIP(link.Server.IP))
		public = testkit.TLSListener(public, certFile, keyFile, "")
	}
	program := link.Server.Command("env", "GOMEMLIMIT=64MiB", cmp.Or(*otherBinary, testkit.BinaryPath())).Args
	n := testkit.StartNodeWith(t, t.TempDir(), program, "--public", public, "--public-without-auth", "--store", "memory",
		"--first-packet-timeout", patience.String())
	s.pid, s.admin = n.Cmd.Process.Pid, n.AdminURL("")
	s.backend = &http.Client{Transport: &http.Transport{DialContext: link.Server.DialContext}}
	return cell{s}
}

// subscribe connects a client for each of the keys, and then lets all ask for their key's messages.
func (s cell) subscribe(from *lab.Host, keys ...string) []*bufio.Reader {
	readers := make([]*bufio.Reader, len(keys))
	var connecting, subscribing sync.WaitGroup
	connecting.Add(len(keys))
	places := make(chan struct{}, 50)
	for i, key := range keys {
		subscribing.Go(func() {
			places <- struct{}{}
			c, err := s.connect(from)
			<-places
			connecting.Done()
			connecting.Wait()

			var answer string
			if err == nil {
				io.WriteString(c, testkit.EncodeCommand("sub", key, "3600", "", "1", "0"))
				readers[i] = bufio.NewReader(c)
				answer, err = readers[i].ReadString('\n')
			}
			if answer != "+h\r\n" {
				s.t.Errorf("subscribe to %s: %q, %v", key, answer, err)
			}
		})
	}
	subscribing.Wait()
	if s.t.Failed() {
		s.t.FailNow()
	}
	return readers
}

func (s cell) connect(from *lab.Host) (net.Conn, error) {
	c, err := from.DialContext(s.t.Context(), "tcp", s.addr())
	if err != nil {
		return nil, err
	}
	s.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(patience))
	if !s.hasTLS {
		return c, nil
	}
	secure := tls.Client(c, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	return secure, secure.Handshake()
}

func numbered(n, size int) string { return fmt.Sprintf(`"%0*d"`, size, n) }

func (s cell) pushNumbered(key string, count, size int) {
	for n := range count {
		s.call("POST", "/v1/push/"+key+"?expire=3600", numbered(n, size))
	}
}

// readNumbered reads the messages of pushNumbered.
func readNumbered(r *bufio.Reader, count, size int) error {
	for n := range count {
		r.ReadBytes('\n') // This line has the length. The next read repeats any error.
		line, err := r.ReadBytes('\n')
		if !bytes.Contains(line, []byte(numbered(n, size))) {
			return fmt.Errorf("got %.40q and %v, want message %d", line, err, n)
		}
	}
	return nil
}

// checkSendQueues checks how many bytes the sockets of the server hold.
func (s cell) checkSendQueues() {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", s.pid))
	if err != nil {
		s.t.Fatal(err)
	}
	var sum int64
	for line := range strings.Lines(string(table)) {
		queued, _, _ := strings.Cut(strings.Fields(line)[4], ":")
		n, _ := strconv.ParseInt(queued, 16, 64) // The heading has no number.
		sum += n
	}
	if sum > socketLimit {
		s.t.Errorf("the sockets hold %d bytes, want at most %d", sum, socketLimit)
	}
}

func (s cell) serveCrowd(kind string, load crowdLoad) {
	keys := slices.Repeat([]string{"all"}, load.phones)
	for i := 0; load.name == "private" && i < len(keys); i++ {
		keys[i] = fmt.Sprint("phone", i)
	}
	push := sync.OnceFunc(func() {
		for _, key := range slices.Compact(slices.Clone(keys)) {
			s.pushNumbered(key, load.count, load.size)
		}
	})
	if load.name == "backlog" {
		push()
	}
	bystanders := s.subscribe(s.link.Server, "user", "user")
	phones := s.subscribe(s.link.Client, keys...)

	began, returned := time.Now(), make(chan struct{})
	if kind == "tunnel" || kind == "vanished" {
		s.link.Cut()
	}
	var reading sync.WaitGroup
	failures := make(chan error, len(phones))
	for _, phone := range phones {
		reading.Go(func() {
			if kind == "stalled" {
				<-returned
			}
			if err := readNumbered(phone, load.count, load.size); err != nil {
				failures <- err
			}
		})
	}
	time.AfterFunc(absence, func() {
		if kind == "tunnel" {
			s.link.Restore()
		}
		close(returned)
	})
	push()

	for _, size := range []int{100, 100_000} {
		pushedAt := time.Now()
		s.pushNumbered("user", 1, size)
		for _, bystander := range bystanders {
			if err := readNumbered(bystander, 1, size); err != nil {
				s.t.Fatalf("another key's subscriber: %v", err)
			}
		}
		s.t.Logf("%d bytes for another key took %v", size, time.Since(pushedAt).Round(time.Millisecond))
		s.checkSendQueues()
	}
	if kind == "vanished" {
		<-returned
		s.checkSendQueues()
		return
	}

	reading.Wait()
	s.t.Logf("the crowd took %.1f s, and %d bytes for each phone", time.Since(began).Seconds(), s.link.TakeTraffic().Bytes/len(phones))
	if n := len(failures); n > 0 {
		s.t.Errorf("%d of %d phones have failed, for example: %v", n, len(phones), <-failures)
	}
}
