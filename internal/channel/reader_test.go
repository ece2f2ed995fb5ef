package channel_test

import (
	"reflect"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// After a restart, the hub learns a key's last ID from the first resume, and needs no further read.
func TestResumeLeavesTheLastIDInTheChannel(t *testing.T) {
	t.Parallel()
	backend, local := memory.New(memory.Config{}), func(c *channel.Config) { c.Instant = true }
	earlier, _ := openHub(t, backend, 1, local)
	last := publish(t, earlier, push("k", "1", time.Hour))[0].ID

	h, _ := openHub(t, backend, 1, local)
	if _, ok := h.ResumeAtEnd("k", last); ok {
		t.Error("ResumeAtEnd has succeeded before the store was read")
	}
	want, err := h.Resume(t.Context(), "k", last, true)
	if err != nil || !h.IsCurrent("k", last) {
		t.Fatalf("Resume has returned the error %v, and IsCurrent is %v; want nil and true", err, h.IsCurrent("k", last))
	}
	want.Since = 0 // Only the store knows this ID.
	if got, ok := h.ResumeAtEnd("k", last); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("ResumeAtEnd = %+v, %v, want %+v, true", got, ok, want)
	}

	publish(t, h, push("k", "2", time.Hour))
	if _, ok := h.ResumeAtEnd("k", last); ok {
		t.Error("ResumeAtEnd has succeeded although another message was stored")
	}
}

func TestResumeAlwaysReadsASharedStore(t *testing.T) {
	t.Parallel()
	h, _ := openHub(t, newBacklogStore(), 1, nil)
	last := publish(t, h, push("k", "1", time.Hour))[0].ID
	if _, ok := h.ResumeAtEnd("k", last); ok || !h.IsCurrent("k", last) {
		t.Errorf("ResumeAtEnd reports %v, and IsCurrent %v; want false and true", ok, h.IsCurrent("k", last))
	}
}
