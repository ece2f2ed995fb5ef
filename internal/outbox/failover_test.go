package outbox_test

import (
	"testing"

	"gopush/internal/testkit/server"
)

// A transaction that does not wait for the synchronous standby is visible before the standby has
// it. The failover undoes that transaction, and the standby uses its transaction ID again.
func TestRowThatFailoverUndoesIsNotPushed(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	a := newAppOn(t, primary.Database)
	r := a.startRelayAt(server.PostgresURL(primary, standby), nil)
	a.exec("SELECT gopush.push('k', 'before')")
	a.waitUntilEmpty()
	r.awaitPass(t)

	standby.Detach()
	a.exec("SET synchronous_commit = local; SELECT gopush.push('k', 'undone')")
	primary.WaitFor("SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	primary.Kill()
	standby.Promote()
	standby.Exec(a.sql("SELECT gopush.push('k', 'after')"))
	a.expect("k", "before", "after")
}
