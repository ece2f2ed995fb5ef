package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/test/proof/lab"
)

// imageUser is the user and group of packaging/Containerfile.
const imageUser = "65532:65532"

// containerSpec describes a container of the gopush image. Its root directory is read-only, and
// /data is writable.
type containerSpec struct {
	user  string            // UID:GID
	env   []string          // NAME=VALUE
	files map[string][]byte // by absolute path
}

// container is a running container of the gopush image.
type container struct {
	*lab.Host
	process *server.Process
}

// startContainerScript runs the node in a new mount and UTS namespace. Its arguments are the root
// directory, the binary, the host name, the user, and then the environment variables.
const startContainerScript = `
root=$1 binary=$2 user=$4
echo "$3" > /proc/sys/kernel/hostname
shift 4
cd "$root"
mkdir data proc
touch gopush
# The binary of an image needs no libraries, but that of the tests does.
libraries=$(for dir in lib lib64 usr/lib; do [ ! -d /$dir ] || echo $dir; done)
mkdir -p $libraries
mount --bind -o ro "$root" "$root"
cd "$root"
for dir in $libraries; do mount --bind -o ro /$dir $dir; done
mount --bind -o ro "$binary" gopush
mount -t proc proc proc
mount -t tmpfs -o mode=777 data data
exec env -i GOPUSH_DATA=/data "$@" "$(command -v chroot)" --userspec="$user" . /gopush serve
`

// startContainer starts a node on a new host, whose name is also the node's host name.
func (n *network) startContainer(name string, spec containerSpec) *container {
	t := n.t
	t.Helper()
	root := t.TempDir()
	writeFile(t, filepath.Join(root, "etc/resolv.conf"), n.resolvConf())
	for path, data := range spec.files {
		writeFile(t, filepath.Join(root, path), data)
	}
	c := &container{Host: n.addHost(name)}
	args := append([]string{"--mount", "--uts", "sh", "-ec", startContainerScript, "sh", root, testkit.BinaryPath(), name, spec.user}, spec.env...)
	c.process = n.launch(c.Host, "unshare", args...)
	return c
}

// stop stops the container as a container engine does, and checks that the node exits cleanly.
func (c *container) stop(t *testing.T) {
	t.Helper()
	if err := c.process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, fmt.Sprintf("%s exits", c.Name), func() bool { return !c.process.Running() })
	if err := c.process.Wait(); err != nil {
		t.Errorf("%s ended with %v", c.Name, err)
	}
}

// writeFile writes a file that every user can read, and creates its directory.
func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
