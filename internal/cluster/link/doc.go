// Package link connects the nodes of a cluster. A node sends requests to the others, and they send it the messages of keys that it relays.
//
//	this node                                               another node
//	Link.Publish, Follow, Kick ─> one connection ─> accepted ─> Keys: its channels
//	Handler.Message, Followed  <─ that it dialled <─ sink    <─ Post
//
// Each node dials every other one, so two nodes have two connections: requests go one way on each, answers and messages the other way.
//
//   - Methods of Link do not wait for the network, except those that take a context.
//   - Each Publish gets one answer, whatever happens to the connection.
//   - Messages of a key arrive in the order of their IDs. If some are left out, the other node is notified.
//   - Both ends notice within three seconds that the other one does not answer.
//   - A peer has to prove the cluster's secret before anything else.
//
// The package does not know which node owns a key.
//
// # Protocol
//
// A frame is an array of bulk strings: *N… from the dialling end, a RESP3 push >N… from the accepting end. Numbers are decimal. A frame has at
// most 4096 elements, and 64 KiB more than the larger max_message_bytes of both nodes (at least 1 MiB). Frames are sent without waiting for
// answers. Released nodes speak version 1; anything new is sent only to a node that lists it in the features of its Hello.
//
// # Handshake
//
//	D: GOPUSH.LINK VERSION NAME NONCE          NONCE: 32 random bytes
//	A: challenge NAME NONCE
//	D: PROVE MAC HELLO
//	A: welcome MAC HELLO
//
// NAME is the sender's name, HELLO is type Hello as JSON; unknown members are ignored. MAC is the HMAC-SHA256 with cluster.secret over these
// parts, each after its length in 4 bytes, big-endian: "gopush link", VERSION, "dials" or "accepts" (the sender's role), name and nonce of the
// dialling end, name and nonce of the accepting end, HELLO. The secret is never sent. The dialling end proves first, so that a program cannot
// get a MAC to guess the secret from by just connecting.
//
// The handshake may take 5 s, with frames of 8 KiB, and 256 at a time. A refusal is an error, then the connection is closed:
//
//	-VERSION   the nodes speak different versions of the protocol
//	-SECRET    the MAC is wrong: cluster.secret differs
//	-DIFFERS   redis.prefix, the store or auth differs, or the dialling node is not in the static list
//	-CLUSTER   the accepting node has no secret, so it is in no cluster
//	-ERR       the command is malformed or not the expected one
//
// -SECRET and -DIFFERS end with "(the node that refuses owns no keys)" if that is so.
//
// A node may dial itself, if a list of nodes contains its address, to see whether another process answers under its name. After a failure the
// node dials again after 50 ms, then after twice the time, up to 1 s, each time changed at random by up to a half.
//
// # Commands of the dialling end
//
//	PUSH KEY PAYLOAD [EXPIRE [FORM [GID [MORE [IDEM [FIRST [LAST [KEEP [MINMID]]]]]]]]]
//	                         apply a forwarded push; never forward it again. Answer: receipts
//	FOLLOW KEY MID           send all messages of KEY; this node has sent its subscribers those up to MID. Answer: followed or refused
//	UNFOLLOW KEY             stop that
//	COUNT KEY N              N connections of this node subscribe to KEY, which it follows; 0 when a follow begins
//	PFOLLOW, PUNFOLLOW, PCOUNT PATTERN …   the same for all keys that match a pattern
//	LOOK KEY…                this node stored messages of KEY: read them from the store
//	REVOKED KEY TAG…         tokens of KEY were revoked; without TAG: all
//	KICK ID KEY TAG…         close subscribers; without TAG: all. Answer: how many
//	SUBSCRIBERS ID KEY…      answer: how many subscribers each KEY has
//	SUBSCRIBED ID PATTERN LIMIT   answer: keys with subscribers that match; LIMIT 0: all
//	STATS ID                 answer: type NodeStats as JSON
//	REACH ID                 answer: why the accepting node does not reach this one, or "" (feature "reach")
//	FEED ID SESSION COMMANDS commands, of 64 KiB at most, of a client of the accepting node, which came to this one. Answer: 1, or 0 if the
//	                         accepting node has no such session (feature "feed")
//	INQUIRE ID TOPIC QUERY   an operator asks. Answer: texts that only the two nodes read (feature "inform")
//	HELLO HELLO              the Hello of this node has changed
//	RENEW NONCE, RENEWED MAC…    ask for, and give, a proof of the secrets that are known now (feature "renew")
//	BEAT                     nothing: the node is alive
//
// PUSH: EXPIRE is in nanoseconds, 0 for unstored messages; FORM 1 is a list of fields; MORE 1: the next PUSH belongs to the same call; IDEM is
// the idempotency key; the ID is chosen from FIRST to LAST; KEEP and MINMID trim the key. Missing arguments are 0 or empty. PUSHes begin in
// their order. If one fails, later ones of the same call and key are skipped. FOLLOW, UNFOLLOW and COUNT of one key are applied in their order,
// those of different keys in any order. ID is a number that no other request uses at the moment.
//
// # Pushes of the accepting end
//
//	receipts CALL FROM (MID STORED SUBSCRIBERS)…   results of the pushes FROM, FROM+1, … of a call. Calls and pushes count from 0.
//	                         STORED: 0, 1, or 2 for a duplicate. A failed push has -CODE text instead of MID
//	followed KEY RELEASED    all messages above RELEASED will come; older ones are in the store, or were unstored
//	refused KEY -CODE text   KEY is not followed
//	message KEY MID PREV GID EXPIRES FORM PAYLOAD  EXPIRES: milliseconds since 1970, 0 for unstored messages
//	dropped KEY              KEY is no longer followed: too much waited for the link, or the owner changed. FOLLOW it again
//	pfollowed PATTERN [-CODE text], pmessage PATTERN KEY …, pdropped PATTERN   the same for patterns
//	answer ID MORE VALUE…    the answer to a request; MORE 1: it continues in another frame
//	failed ID -CODE text     the request failed
//	hello HELLO              the Hello of the node has changed
//	left                     the node leaves: from now on it owns no key
//	renew NONCE, renewed MAC…    as RENEW and RENEWED
//	beat                     nothing: the node is alive
//	bye TEXT                 why the node closes the link
//
// # Limits
//
// Each end sends a beat when it has written nothing for half a second, and closes the link when nothing has come for three. If a link breaks,
// PUSHes that were not written fail as unavailable; those that were written and have no answer fail as unknown, and so do PUSHes without an
// answer for twice store_timeout. At most 64 MiB of PUSHes wait for answers; more fail at once as unavailable. At most 64 MiB wait for the
// accepting end to write them. Above that it stops single follows, never the link, and sends dropped when half has left. A frame that breaks
// these rules is answered with bye and ends the link.
package link
