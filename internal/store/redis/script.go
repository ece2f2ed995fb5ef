package redis

import (
	"crypto/sha1"
	"embed"
	"encoding/hex"
	"fmt"

	"gopush/internal/promise"
)

//go:embed lua/*.lua
var luaFiles embed.FS

// Each script is concatenated from Lua files, with its dependencies first. There are these kinds:
//
//   - A writer is refused before it starts if Redis is read-only or out of memory.
//   - A remover may free memory, so it is refused only if Redis is read-only.
//   - A reader is refused in neither case.
//   - A delivery is a writer that does not wait for replicas. A lost delivery is repeated.
var (
	appendScript     = newWriter("record", "owner", "remove", "append")
	ownScript        = newWriter("record", "owner", "own", "info")
	infoScript       = newReader("record", "info")
	deleteScript     = newRemover("record", "remove", "delete")
	trimScript       = newRemover("record", "remove", "trim")
	putTokenScript   = newWriter("token", "puttoken")
	renewTokenScript = newWriter("token", "renewtoken")
	setLimitScript   = newLimitWriter("limits", "setlimit")
	setLimitInScript = newLimitWriter("epoch", "limits", "setlimitin")
	beginEpochScript = newWriter("epoch", "beginepoch")
	setFormatScript  = newWriter("setformat")
	rightsScript     = newReader("rights")
	dummyWriteScript = newRemover("touch")
	announceScript   = newPresenceScript("announce")
	leaveScript      = newPresenceScript("leave")

	repairGroupsScript   = newRemover("record", "mendgroups")
	createGroupScript    = newWriter("record", "group", "creategroup")
	setGroupScript       = newRemover("record", "group", "setgroup")
	destroyGroupScript   = newRemover("record", "group", "destroygroup")
	createConsumerScript = newWriter("record", "group", "createconsumer")
	deleteConsumerScript = newRemover("record", "group", "deleteconsumer")
	readGroupScript      = newDelivery("record", "group", "readgroup")
	readPendingScript    = newDelivery("record", "group", "readpending")
	pendingScript        = newReader("record", "group", "pending")
	pendingRangeScript   = newReader("record", "group", "pendingrange")
	claimScript          = newDelivery("record", "group", "claiming", "claim")
	autoClaimScript      = newDelivery("record", "group", "claiming", "autoclaim")
	groupsOfScript       = newReader("record", "group", "groupsof")
	consumersScript      = newReader("record", "group", "consumers")
)

// script is a Lua script. Redis caches scripts by their SHA-1 digest.
type script struct {
	text, digest string
	isReadOnly   bool // the script only reads
	isDurable    bool // its changes must be as durable as an acknowledged message
}

func newWriter(files ...string) script { return newScript("", false, files).durable() }

func newRemover(files ...string) script { return newScript("allow-oom", false, files).durable() }

func newDelivery(files ...string) script { return newScript("", false, files) }

// newLimitWriter returns a writer that does not wait for replicas. Otherwise all pushes would stop
// while the server with the ID limits lacks a replica. If a failover loses a limit, a running node
// writes it again within seconds.
func newLimitWriter(files ...string) script { return newScript("", false, files) }

// newPresenceScript returns a writer that runs even if Redis is out of memory. It does not wait for
// replicas, because its data is rewritten every second.
func newPresenceScript(files ...string) script { return newScript("allow-oom", false, files) }

func newReader(files ...string) script { return newScript("no-writes", true, files) }

func newScript(flags string, isReadOnly bool, files []string) script {
	// The header of lua/record.lua explains the variables reads and fenced.
	text := fmt.Sprintf("#!lua flags=%s\nlocal reads, fenced = %v, %v\n", flags, isReadOnly, promise.Order.IsKept())
	for _, name := range files {
		file, err := luaFiles.ReadFile("lua/" + name + ".lua")
		if err != nil {
			panic(err) // the files are embedded, so this is a bug
		}
		text += string(file)
	}
	digest := sha1.Sum([]byte(text))
	return script{text: text, digest: hex.EncodeToString(digest[:]), isReadOnly: isReadOnly}
}

func (sc script) durable() script {
	sc.isDurable = true
	return sc
}
