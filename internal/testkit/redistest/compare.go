package redistest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// compare compares the replies that have arrived so far for the commands sent on l.
func (w *comparison) compare(l *connPair) error {
	got, want := l.replies[testedSide], l.replies[referenceSide]
	if len(got) == len(want) {
		context := matchCommands(l.sent, want)
		sortUnsubscribes(context, got)
		sortUnsubscribes(context, want)
		for i := range want {
			if err := w.compareOne(context[i], got[i], want[i]); err != nil {
				return err
			}
		}
		return nil
	}
	return fmt.Errorf("%s:\ngopush       %v\nredis-server %v", formatCommands(l.sent), got, want)
}

// compareOne compares the replies to one command, and records the IDs that the servers assigned.
func (w *comparison) compareOne(args []string, got, want reply) error {
	got, want = asRedis70(args, got), asRedis70(args, want)
	w.recordIDs(args, got, want)
	if w.equal(normalize(args, undoDifferences(args, got, want)), normalize(args, want)) {
		return nil
	}
	return fmt.Errorf("%s:\ngopush       %v\nredis-server %v", formatCommand(args), got, want)
}

// matchCommands returns, for each reply, the command that it answers. SUBSCRIBE and similar
// commands have one reply per channel.
func matchCommands(sent [][]string, replies []reply) [][]string {
	of, at := make([][]string, len(replies)), 0
	// If there are more replies than commands, the connection is a subscriber. Subscribers may not
	// use CLIENT REPLY, so none of their replies was suppressed.
	if len(replies) <= len(sent) {
		sent = commandsWithReplies(sent)
	}
	sent = append(slices.Clone(sent), []string{"PING"}, []string{"PING"})
	for i := 0; i < len(replies); {
		if !isConfirmation(replies[i]) {
			of[i] = sent[min(at, len(sent)-1)]
			i, at = i+1, at+1
			continue
		}
		same := 1 // Count consecutive confirmations of one kind, which may span several commands.
		for i+same < len(replies) && isConfirmation(replies[i+same]) && replies[i+same].elems[0].text == replies[i].elems[0].text {
			same++
		}
		for _, n := range divideConfirmations(sent[at:], replies[i].elems[0].text, same) {
			for range n {
				of[i] = sent[at]
				i++
			}
			at++
		}
	}
	return of
}

// divideConfirmations returns how many of n consecutive subscribe or unsubscribe confirmations
// belong to each command. It considers the commands with the given name at the start of the slice.
// A command gets one confirmation per channel, and the first command without channels gets the
// remainder.
func divideConfirmations(sent [][]string, name string, n int) (each []int) {
	firstWithoutChannels := -1
	for i, args := range sent {
		if !strings.EqualFold(args[0], name) || n == 0 {
			break
		}
		take := max(len(args)-1, 1)
		if len(args) == 1 && firstWithoutChannels < 0 {
			firstWithoutChannels = i
		}
		take = min(take, n)
		each = append(each, take)
		n -= take
	}
	switch {
	case firstWithoutChannels >= 0:
		each[firstWithoutChannels] += n
	case len(each) == 0:
		each = []int{n}
	default:
		each[len(each)-1] += n
	}
	return each
}

// commandsWithReplies returns the commands whose replies are not suppressed by CLIENT REPLY.
func commandsWithReplies(sent [][]string) (all [][]string) {
	skip, off := false, false
	for _, args := range sent {
		is := func(how string) bool {
			return len(args) == 3 && strings.EqualFold(args[0], "client") && strings.EqualFold(args[1], "reply") && strings.EqualFold(args[2], how)
		}
		skip = skip && !is("on")
		off = off && !is("on") && !strings.EqualFold(args[0], "reset") || is("off")
		if skips := is("skip"); !off && !skip && !skips {
			all = append(all, args)
		} else {
			skip = skips && !off
		}
	}
	return all
}

// isConfirmation reports whether r confirms the start or the end of a subscription.
func isConfirmation(r reply) bool {
	return (r.kind == '*' || r.kind == '>') && len(r.elems) == 3 && strings.HasSuffix(r.elems[0].text, "subscribe")
}

func isSubscriptionCommand(args []string) bool {
	return strings.HasSuffix(strings.ToLower(args[0]), "subscribe")
}

// sortUnsubscribes sorts the confirmations of a command that ends all subscriptions, because Redis
// sends them in no particular order.
func sortUnsubscribes(of [][]string, replies []reply) {
	for i := 0; i < len(replies); i++ {
		end := i
		for end < len(replies) && isConfirmation(replies[end]) && len(of[end]) == 1 && &of[end][0] == &of[i][0] {
			end++
		}
		if end-i < 2 {
			continue
		}
		var names []reply
		for _, r := range replies[i:end] {
			names = append(names, r.elems[1])
		}
		slices.SortFunc(names, func(a, b reply) int { return strings.Compare(a.text, b.text) })
		for j := range names {
			r := &replies[i+j]
			r.elems = []reply{r.elems[0], names[j], r.elems[2]}
		}
		i = end - 1
	}
}

// sortDeliveries sorts Pub/Sub messages by pattern and channel, and keeps the order of messages
// that have the same pattern and channel. Only that order is comparable between the servers,
// because Redis keeps patterns in a hash table, and gopush orders messages only within a key.
func sortDeliveries(all []reply) {
	slices.SortStableFunc(all, func(a, b reply) int {
		return slices.CompareFunc(a.elems[:len(a.elems)-1], b.elems[:len(b.elems)-1], func(a, b reply) int { return strings.Compare(a.text, b.text) })
	})
}

// recordIDs records the pair of IDs that the two servers assigned for an XADD.
func (w *comparison) recordIDs(args []string, got, want reply) {
	if !strings.EqualFold(args[0], "xadd") || !isID(got) || !isID(want) {
		return
	}
	pair := [2]string{got.text, want.text}
	chosen := slices.ContainsFunc(args, func(a string) bool { return strings.HasSuffix(a, "*") })
	if chosen && !w.paired[pair] {
		w.paired[pair] = true
		key := w.keyOf(args, 0)
		w.ids[key] = append(w.ids[key], pair)
	}
}

func isID(r reply) bool {
	ms, seq, found := strings.Cut(r.text, "-")
	_, err1 := strconv.ParseUint(ms, 10, 64)
	_, err2 := strconv.ParseUint(seq, 10, 64)
	return r.kind == '$' && found && err1 == nil && err2 == nil
}

// equal reports whether two replies have the same types and contents. IDs that the servers assigned
// to the same message count as equal.
func (w *comparison) equal(got, want reply) bool {
	return got.kind == want.kind && got.null == want.null &&
		(got.text == want.text || w.paired[[2]string{got.text, want.text}]) &&
		slices.EqualFunc(got.elems, want.elems, w.equal)
}
