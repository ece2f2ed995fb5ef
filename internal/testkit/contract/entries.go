package contract

import (
	"slices"
	"strings"
)

// EntriesWithoutPath returns the public entry points that no Path covers, by the reason.
func EntriesWithoutPath() map[string][]string {
	return map[string][]string{
		"it neither returns nor stores data of a key or a user": slices.Concat(
			entries("GET ", "/1/server/get /2/server/get /server/get /1/time/get /time/get /v1/webpush /up /readyz /live.js /live-recorder.js /gopush.js"),
			entries("HEAD ", "/1/server/get /2/server/get /server/get /1/time/get /time/get /readyz /live.js /live-recorder.js /gopush.js"),
			entries("Centrifuge ", "id send unsubscribe"),
			entries("package ", "feature/acme feature/signals"),
			entries("Pusher ", "pusher:ping pusher:unsubscribe"),
			entries("Redis ", "auth hello echo ping quit reset role select time info unsubscribe sunsubscribe punsubscribe"),
			entries("Redis ", "command config|help memory|help pubsub|help xgroup|help xinfo|help"),
			entries("Redis client|", "capa getname getredir help id info no-evict no-touch reply setinfo setname"),
			entries("Redis command|", "count docs getkeys help info list"),
		),
		"it serves only backends": slices.Concat(
			entries("GET /apps/{app}/", "connections channels channels/{channel} channels/{channel}/users"),
			entries("POST /apps/{app}/", "events batch_events users/{user}/terminate_connections"),
			entries("POST ", "/users/{user}/terminate_connections"),
			entries("service ", "*httppush.Protocol"),
			entries("package ", "protocol/httppush feature/jobs feature/outbox feature/schedule feature/simulation feature/versions feature/webhook"),
			entries("package ", "feature/erasure feature/userdata feature/userkeys"),
		),
		"only the node sends it, as a part of the answers on a path": slices.Concat(
			entries("Pusher pusher:", "cache_miss connection_established error gap signin_success subscription_error"),
			entries("Pusher pusher_internal:", "subscription_succeeded"),
		),
		"it has the handler of a GET request that has a path":                              entries("HEAD ", "/1/msg/get /msg/get"),
		"it only leaves out a part of the answer to a command that has a path":             entries("Centrifuge ", "gopush_brief gopush_resume"),
		"it only sets the size of a page of a command that has a path":                     entries("Centrifuge ", "gopush_limit"),
		"no client reads it, and TestOneUserCannotFillTheStore checks its share":           entries("stored ", "claims deadlines events last_seen"),
		"no client reads it, and TestErasureDeletesWaitingClientEvents checks its erasure": entries("Pusher pusher:", "webhooks"),
	}
}

// entries returns each of the names, which are separated by spaces, with the prefix before it.
func entries(prefix, names string) (all []string) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, prefix+name)
	}
	return all
}
