package registrytest

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// Paths of Debian's ZooKeeper. These JAR files refer to their own dependencies.
const (
	zooKeeperClasses = "/usr/share/java/zookeeper.jar"
	zooKeeperLogs    = "/usr/share/java/slf4j-simple.jar"
)

// StartZooKeeper starts a real ZooKeeper server and waits until it answers. The server grants
// session timeouts from 200 ms to one minute.
func StartZooKeeper(t testing.TB) *Server {
	t.Helper()
	needZooKeeper(t)
	return launch(t, zooKeeperServes, zooKeeper)
}

// zooKeeper returns the command for a server that starts quickly and does not sync to the disk.
func zooKeeper(addr, dir string) *exec.Cmd {
	return zooKeeperWith(addr, dir, "tickTime=100\nmaxSessionTimeout=60000\n")
}

// zooKeeperWith is like zooKeeper, with the given timing settings.
func zooKeeperWith(addr, dir, count string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(addr)
	file := filepath.Join(dir, "zoo.cfg")
	settings := fmt.Sprintf("dataDir=%s\nclientPort=%s\nclientPortAddress=%s\n%s"+
		"maxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=*\n", filepath.ToSlash(dir), port, host, count)
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		return &exec.Cmd{Path: file, Err: err}
	}
	return exec.Command("java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx96m", "-XX:-UsePerfData",
		"-Dzookeeper.forceSync=no", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-cp", zooKeeperClasses+":"+zooKeeperLogs, "org.apache.zookeeper.server.ZooKeeperServerMain", file)
}

// zooKeeperServes reports whether the server at addr accepts sessions.
func zooKeeperServes(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	// Errors are ignored, because any of them leads to a missing answer.
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	_, _ = conn.Write([]byte("srvr"))
	answer, _ := io.ReadAll(conn)
	return bytes.Contains(answer, []byte("Mode: standalone"))
}

func needZooKeeper(t testing.TB) {
	t.Helper()
	testenv.File(t, "ZooKeeper", zooKeeperClasses)
	testenv.Program(t, "java")
}
