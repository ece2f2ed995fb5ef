package node

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// Messages fill the disk up to min_free_bytes. After most of them are deleted, the node stores new
// ones without a restart, and its files are at most twice as large as the remaining messages.
func TestDeletingMessagesFreesFullDisk(t *testing.T) {
	t.Parallel()
	// min_free_bytes is 64 MiB here. With a lower value, the store could fill the disk completely,
	// and would then be unable to delete messages.
	const size, free, message, keep = 232, 64, 100_000, 3 // Every third key is kept.
	dir := testkit.MountSmallDisk(t, size)
	n := testkit.StartNodeIn(t, dir, "--min-free-bytes", fmt.Sprint(free<<20))
	payload := make([]byte, message) // filled with random bytes, which do not compress
	random := rand.NewChaCha8([32]byte{})
	push := func(key int) int {
		random.Read(payload)
		return testkit.DoHTTP(t, "POST", n.AdminURL(fmt.Sprintf("/v1/push/k%d?expire=3600", key)), string(payload), "Content-Type", "application/octet-stream").Status
	}
	keys := 0
	for ; push(keys) == http.StatusOK; keys++ {
		if keys > size<<20/message {
			t.Fatalf("%d messages of %d bytes were stored on a disk of %d MiB", keys, message, size)
		}
	}
	kept := 0
	for key := range keys {
		if key%keep == 0 {
			kept++
			continue
		}
		// Deletes fail while the store is recovering.
		testkit.Eventually(t, "a message is deleted", func() bool {
			return testkit.DoHTTP(t, "DELETE", n.AdminURL(fmt.Sprintf("/v1/keys/k%d/messages", key)), "").Status == http.StatusOK
		})
	}
	testkit.Eventually(t, "a push is stored again", func() bool { return push(0) == http.StatusOK })
	testkit.Eventually(t, "the files are at most twice as large as what is left", func() bool { return totalFileSize(t, dir) <= int64(2*(kept+1)*message) })
	for key := 0; key < keys; key += keep {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL(fmt.Sprintf("/v1/keys/k%d/messages", key)), ""); a.Status != http.StatusOK || len(a.Body) < message {
			t.Fatalf("a message that was kept: %d, %d bytes", a.Status, len(a.Body))
		}
	}
}

// Normally a key's messages are trimmed to max_stored_per_key when a new message is pushed, but a
// full disk accepts no pushes. So lowering max_stored_per_key must free space immediately.
func TestLowerLimitFreesAFullDisk(t *testing.T) {
	t.Parallel()
	const size, free, message = 200, 128, 100_000
	config := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, config, nil)
	n := testkit.StartNodeIn(t, testkit.MountSmallDisk(t, size), "--config", config, "--store-timeout", testkit.WaitTimeout.String(),
		"--log-level", "debug", "--min-free-bytes", fmt.Sprint(free<<20))
	payload := make([]byte, message)
	random := rand.NewChaCha8([32]byte{})
	push := func(key int) int {
		random.Read(payload)
		return testkit.DoHTTP(t, "POST", n.AdminURL(fmt.Sprintf("/v1/push/k%d", key)), string(payload), "Content-Type", "application/octet-stream").Status
	}
	push(0)
	testkit.Eventually(t, "the store has finished its startup scan for removed messages", func() bool { return strings.Contains(n.Stderr.String(), "store looked for removed messages") })
	for i := 0; push(i%10) == http.StatusOK; i++ {
		if i > size<<20/message {
			t.Fatalf("%d messages of %d bytes were stored on a disk of %d MiB", i, message, size)
		}
	}
	testkit.WriteFile(t, config, []byte("max_stored_per_key = 5"))
	n.Reload(`msg="configuration reloaded"`)
	testkit.Eventually(t, "a push to a new key is stored", func() bool { return push(10) == http.StatusOK })
	n.ExpectInfo("k1", 5, 0)
}

// totalFileSize returns the total size of the files in dir, in bytes.
func totalFileSize(t *testing.T, dir string) (sum int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // The file was removed during the walk.
		}
		if info, err := e.Info(); err == nil && !e.IsDir() {
			sum += info.Size()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}
