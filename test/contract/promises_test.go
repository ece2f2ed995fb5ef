package contract

import (
	"fmt"
	"strings"

	"gopush/internal/testkit/contract"
)

// A promise is a row of the table in docs/reference/guarantees.md.
type promise struct {
	name      string
	page      string // the section of the manual that makes the promise, relative to docs/reference
	text      string
	scenarios []scenario
}

func (p promise) id() string { return strings.ToLower(p.name) }

// promises returns all promises. Their clients use a single node. Access is ended before a request,
// while it waits for a hook or reads the store, and afterwards. Notices and deltas are tested with
// fewer kinds of credential than messages.
func promises() []promise {
	banned, removed := ending{end: ban}, ending{end: remove}
	erased := ending{before: prepareErasure, end: erase, after: checkRemains}
	withOutbox := settings{lines: personalSetting, hasOutbox: true}
	removeOldKey := reload(func(s *settings) { s.lacksOldKey = true })
	closeKeys := reload(func(s *settings) { s.isClosed = true })
	return []promise{
		{
			name: "Rights", page: "../features/namespaces.md#access",
			text: "A client without permission gets nothing and stores nothing.",
			// On some paths, other tests cover the setting "rules", and the end of the rights of
			// "subscribers" (TestRulesOfKeys, TestRightsOfSubscribersEndWithTheSubscription).
			scenarios: []scenario{
				{name: "stranger", run: tryWithoutRights},
				{name: "markers", kinds: contract.UserJWT, applies: usesKey, run: tryReservedKeys},
				{name: "listed", kinds: contract.UserJWT, applies: asksForListedKey, run: useListedKey},
			},
		},
		{
			name: "Expiry", page: "../features/tokens.md",
			text: "An expired token or response of a hook grants nothing, and its subscriptions end. A Centrifuge connection first gets 25 seconds to replace its connection token.",
			// No test covers an expiry during a read of the store, or a registered token that
			// expires during a Centrifuge subscription.
			// On some paths, other tests cover the refresh hooks (TestServerCallsRefreshHooks,
			// TestHookRefreshesSubscriptionTokens).
			scenarios: append(
				forEachKind(contract.KeyJWT|contract.UserJWT|contract.ConnectHook|contract.SubscribeHook, scenario{run: expiry(false).run}),
				scenario{name: "user-jwt-with-hook", kinds: contract.SubscribeHook, run: expiry(true).run},
				scenario{name: "unused-token", kinds: contract.RegisteredToken, run: sendExpiredToken},
				scenario{
					name: "registered-token", kinds: contract.RegisteredToken, run: disuse().run,
					// In the Centrifuge protocol, pongs renew the token.
					applies: func(p *contract.Path) bool { return p.Protocol != contract.Centrifuge },
				},
			),
		},
		{
			name: "Revocation", page: "../operate/security.md#what-is-protected",
			text: "Access ends when its token is revoked or its signing key is removed.",
			scenarios: append(
				forEachKind(contract.KeyJWT|contract.UserJWT|contract.SubscribeHook|contract.Signature, scenario{
					run: byReload(signedWithOldSecret).run, events: []func(*site){removeOldKey},
				}),
				scenario{name: "registered-token", kinds: contract.RegisteredToken, run: ending{end: revokeToken}.run},
				racing(contract.RegisteredToken, ending{end: revokeToken}),
				inFullStore(scenario{kinds: contract.RegisteredToken, run: ending{end: revokeToken}.run}),
				throughPeer(slowStore("slow-store", contract.RegisteredToken, ending{end: revokeToken})),
				slowStore("slow-store-jwt", contract.KeyJWT, byReload(signedWithOldSecret), removeOldKey),
			),
		},
		{
			name: "Reload", page: "../features/namespaces.md#change-namespaces",
			text: "Access ends when a reload forbids it.",
			// On some paths, other tests cover the warning about a reload that opens keys
			// (TestReloadThatOpensKeysSaysSo, TestPusherAppThatOpensKeysSaysSo).
			scenarios: append(
				forEachKind(contract.UserJWT|contract.ConnectHook|contract.SubscribeHook|contract.PublishHook|contract.Signature, scenario{
					run: byReload(withOldAppKey).run, events: []func(*site){closeKeys},
					applies: func(p *contract.Path) bool { return usesKey(p) || p.Protocol == contract.Pusher },
				}),
				slowStore("slow-store", contract.UserJWT|contract.Signature, byReload(withOldAppKey), closeKeys),
			),
		},
		{
			name: "Ban", page: "#removed-users-stay-out",
			text: "A banned user gets no later message, notification or wake-up.",
			scenarios: append(
				forEachKind(allKinds, scenario{run: banned.run}),
				scenario{name: "full-socket", applies: keepsItsConnection, run: banned.runStalled},
				throughPeer(slowStore("slow-store", contract.UserJWT|contract.Signature, banned)),
				racing(contract.UserJWT|contract.Signature, banned),
				wakeUps(banned),
				waitingWakeUp(banned),
				runningNotification(banned),
				inFullStore(scenario{kinds: contract.UserJWT | contract.Signature, run: banned.run}),
			),
		},
		{
			name: "Removal", page: "../features/users.md#remove-a-user-from-a-room",
			text: "A user who is removed from a key gets no later message or wake-up of that key.",
			scenarios: append(
				forEachKind(contract.SubscribeHook|contract.Signature, scenario{applies: usesKey, run: removed.run}),
				scenario{name: "key-jwt", kinds: contract.KeyJWT, applies: (*contract.Path).IsLive, run: removed.run},
				scenario{name: "full-socket", applies: keepsItsConnection, run: removed.runStalled},
				throughPeer(slowStore("slow-store", contract.SubscribeHook|contract.Signature, ending{end: unsubscribe})),
				racing(contract.SubscribeHook|contract.Signature, removed),
				wakeUps(removed),
				waitingWakeUp(removed),
				runningNotification(removed),
				inFullStore(scenario{kinds: contract.SubscribeHook | contract.Signature, applies: usesKey, run: removed.run}),
			),
		},
		{
			name: "Erasure", page: "../features/users.md#delete-an-account",
			text: "An erased user is banned, and only the listed data remains.",
			// On some paths, other tests cover waiting Pusher webhooks
			// (TestErasureDeletesWaitingClientEvents).
			scenarios: append(
				forEachKind(contract.UserJWT|contract.SubscribeHook|contract.Signature, scenario{
					run: erased.run, settings: settings{lines: personalSetting},
				}),
				wakeUps(ending{end: erase, after: checkEvents}),
				racing(contract.UserJWT|contract.Signature, erased),
				waitingWakeUp(erased),
				runningNotification(ending{end: erase, after: checkExport}),
				inFullStore(scenario{kinds: contract.UserJWT | contract.Signature, run: erased.run, settings: withOutbox}),
				scenario{
					name: "running-pushes", run: eraseDuringPushes, settings: withOutbox,
					applies: func(p *contract.Path) bool { return p.Name == "centrifuge-subscribe" },
				},
			),
		},
		{
			name: "Deletion", page: "../features/namespaces.md#retention",
			text: "No later read returns or counts a deleted, expired, replaced or cancelled message.",
			// On some paths, other tests cover texts in events
			// (TestDeletedTextsAndErasedUsersLeaveTheEvents).
			scenarios: []scenario{
				{name: "one-message", applies: onOrdinaryKeys(readsStoredMessages), run: deleteMessages(false)},
				{name: "all-messages", applies: onOrdinaryKeys(readsStoredMessages), run: deleteMessages(true)},
				{name: "replaced", applies: onOrdinaryKeys(readsStoredMessages), run: replacing().readOldVersion},
				{name: "edited", applies: onOrdinaryKeys(readsStoredMessages), run: editing().readOldVersion},
				{name: "expired-message", applies: onOrdinaryKeys(readsStoredMessages), run: letMessageExpire},
				{name: "stream", applies: readsStoredMessages, run: endStream(false, false)},
				{name: "forked-stream", applies: readsStoredMessages, run: endStream(false, true)},
				{name: "expired-stream", applies: readsStoredMessages, run: endStream(true, false)},
				{name: "expired-forked-stream", applies: readsStoredMessages, run: endStream(true, true)},
				waitingWakeUp(ending{end: deleteLatest}),
				runningNotification(ending{end: deleteLatest}),
				inFullStore(scenario{name: "all-messages", applies: onOrdinaryKeys(readsStoredMessages), run: deleteMessages(true)}),
				inFullStore(scenario{name: "replaced", applies: onOrdinaryKeys(readsStoredMessages), run: replacing().readOldVersion}),
				inFullStore(scenario{name: "stream", applies: readsStoredMessages, run: endStream(false, false)}),
				inFullStore(scenario{name: "forked-stream", applies: readsStoredMessages, run: endStream(false, true)}),
				inFullStore(scenario{name: "cancelled", applies: onOrdinaryKeys(readsStoredMessages), run: cancelSchedules, settings: settings{hasOutbox: true}}),
			},
		},
		{
			name: "Loss", page: "#resume-without-silent-gaps",
			text: "A client that resumes across missing messages gets a gap notice.",
			// On some paths, other tests cover losses in Redis and PostgreSQL
			// (TestCentrifugeResumesAfterRedisWasEmptied,
			// TestAsynchronousFailoverCausesGapNotices).
			scenarios: []scenario{
				{name: "trimmed", applies: onOrdinaryKeys(resumes), run: resumeAcrossTrimmedMessages},
				{name: "expired", applies: onOrdinaryKeys(resumes), run: resumeAcrossExpiredMessage},
				{name: "replaced", applies: onOrdinaryKeys(resumes), run: replacing().resumeAcrossOldVersions},
				{name: "edited", applies: onOrdinaryKeys(resumes), run: editing().resumeAcrossOldVersions},
				{name: "restored", applies: resumes, run: resumeAcrossRestore, settings: settings{store: onDisk}, events: []func(*site){(*site).backUp, (*site).restore}},
				{name: "fork", applies: func(p *contract.Path) bool { return p.Start == contract.AfterPosition }, run: readFork},
			},
		},
		{
			name: "Reading", page: "#reading-while-the-backend-writes",
			text: "A client that reads while the backend writes lacks no stored message, and gets no needless gap notice.",
			// The keys are short. The tests of the stores cover a key with 1,000 messages.
			scenarios: readingScenarios(),
		},
		{
			name: "Limits", page: "../operate/capacity.md#plan-memory-and-disk",
			text: "Oversized input is refused, and stalled clients stay within the planned memory.",
			// No test covers other input than keys and messages, long lists of members, or notices
			// for stalled clients.
			scenarios: []scenario{
				{name: "oversized", run: sendOversizedInput, settings: settings{lines: "max_message_bytes = 4096"}},
				{
					name: "stalled", run: stallClients, isAlone: true, settings: settings{lines: fmt.Sprint("max_memory_bytes = ", maxMemoryBytes), hasDefaultGC: true},
					applies: func(p *contract.Path) bool { return p.Kind == contract.Subscription || p.Kind == contract.Read },
				},
			},
		},
		{
			name: "Share", page: "#one-user-cannot-fill-the-store",
			text: "Whatever a client stores counts towards its user's share of the store.",
			// On some paths, other tests cover data that a client stores indirectly, such as events
			// (TestOneUserCannotFillTheStore).
			scenarios: []scenario{{
				name: "greedy-user", run: useUpShare, isAlone: true, settings: settings{lines: `client_store_bytes = "64KiB"`},
				applies: func(p *contract.Path) bool { return p.IsCharged },
			}},
		},
		{
			name: "Status", page: "../operate/console.md#status",
			text: "The status report lists a hook, webhook or push service that keeps failing.",
			// No test covers more than one path for each of them.
			scenarios: []scenario{
				failure("connect-hook", "centrifuge-subscribe", contract.ConnectHook, "hook", breakHook("/connect")),
				failure("subscribe-hook", "json-lines", contract.SubscribeHook, "hook", breakHook("/subscribe")),
				failure("publish-hook", "centrifuge-publish", contract.PublishHook, "hook", breakHook("/publish")),
				failure("rpc-hook", "centrifuge-rpc", contract.UserJWT, "hook", breakHook("/rpc")),
				failure("webhook", "pusher-private", contract.Signature, "webhook", breakHook("/webhook")),
				failure("push-service", "webpush", contract.UserJWT, "push service", breakPushService),
				failure("phone-service", "phone", contract.UserJWT, "push service of an app", breakPhoneService),
			},
		},
	}
}

var kindNames = map[contract.CredentialKind]string{
	contract.KeyJWT: "key-jwt", contract.UserJWT: "user-jwt", contract.RegisteredToken: "registered-token",
	contract.ConnectHook: "connect-hook", contract.SubscribeHook: "subscribe-hook", contract.PublishHook: "publish-hook",
	contract.Signature: "signature",
}

const allKinds = ^contract.CredentialKind(0)

// forEachKind returns a copy of s for each of the given kinds of credential, named after that kind.
func forEachKind(kinds contract.CredentialKind, s scenario) (all []scenario) {
	for kind, name := range kindNames {
		if kinds&kind != 0 {
			s.name, s.kinds = name, kind
			all = append(all, s)
		}
	}
	return all
}

func usesKey(p *contract.Path) bool { return !p.IgnoresKey }

func keepsItsConnection(p *contract.Path) bool { return p.Kind == contract.Subscription && !p.IsPoll }

// onOrdinaryKeys leaves out the paths that use only streams, whose single messages neither expire
// nor can be deleted.
func onOrdinaryKeys(applies func(*contract.Path) bool) func(*contract.Path) bool {
	return func(p *contract.Path) bool { return !p.UsesStreams && applies(p) }
}
