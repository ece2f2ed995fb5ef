package pebble

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"gopush/internal/testkit/vary"
)

// Pebble trusts the batches of a journal, so its own reader must agree with each batch that the
// store accepts.
func FuzzValidBatch(f *testing.F) {
	var batch pebbledb.Batch
	key := []byte("key")
	if err := errors.Join(batch.Set(key, []byte("value"), nil), batch.Delete(key, nil), batch.DeleteRange(key, []byte("z"), nil)); err != nil {
		f.Fatal(err)
	}
	if !isValidBatch(batch.Repr()) {
		f.Fatal("a batch of Pebble counts as invalid")
	}
	f.Add(batch.Repr())

	vary.Fuzz(f, 8000, func(t *testing.T, b []byte) {
		if !isValidBatch(b) {
			return
		}
		header, _ := batchrepr.ReadHeader(b)
		var count uint32
		for entries := batchrepr.Read(b); len(entries) > 0; count++ {
			if _, key, _, _, err := entries.Next(); err != nil || len(key) == 0 {
				t.Fatalf("entry %d has the key %q and the error %v", count, key, err)
			}
		}
		if count != header.Count {
			t.Errorf("the batch has %d entries, but declares %d", count, header.Count)
		}
	})
}

func TestJournalMissingBetweenOthersIsNamed(t *testing.T) {
	t.Parallel()
	names := []string{journalName(7), journalName(8) + ".bak", journalName(9)}
	found := journalFiles{dir: "my data", numbers: journalNumbers(names), entry: journalEntry{first: 7, existing: 7}}
	got := fmt.Sprint(found.checkNumbers())
	if !strings.Contains(got, journalName(8)+" is missing") || !strings.HasSuffix(got, `gopush repair --data "my data"`) {
		t.Errorf("the files %v give %s, want journal 8 as missing, and a command that a shell accepts", names, got)
	}
}

// Only a batch that adds a message is always synced, and so proves damage to an earlier record.
func TestOtherWritesDoNotCountAsMessages(t *testing.T) {
	t.Parallel()
	var batch pebbledb.Batch
	if err := errors.Join(batch.Delete(messageKey("k", 1), nil), batch.Set(groupKey("k", "g"), nil, nil)); err != nil {
		t.Fatal(err)
	}
	if hasMessageEntry(batch.Repr()) {
		t.Error("a batch that deletes a message and changes a group counts as adding a message")
	}
}
