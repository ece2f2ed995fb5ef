package proof

import (
	"fmt"
	"slices"
	"time"
)

// otherEndings is the entry of Report.Checks that counts the endings in Access.AllRooms.
const otherEndings = "endings in channels and streams"

// checkAccess checks that no member has got a message, a wake-up or a notification for a push that
// began after the member's access had ended. The stored messages are indexed like the ledger's keys.
func (a *accessLoad) checkAccess(report *Report, histories [][]storedMessage) {
	for _, m := range a.ended {
		report.Endings[string(m.ending)]++
		if len(m.faults) > 0 {
			report.EndedDuring[m.faults[0].kind]++
		}
		c := &memberChecker{member: m, report: report}
		report.Checks["messages after an ending"] += c.countLaterPushes()
		c.checkClients()
		if m.room.kind != keyRoom {
			report.Checks[otherEndings]++
			continue
		}
		c.history = histories[m.room.index]
		c.checkIDs(LateWakeUp, "is woken for", m.wokenIDs(a.events[m.room.name]))
		c.checkIDs(LateWebPush, "gets a Web Push notification for", m.notifiedIDs())
		for _, p := range m.phones {
			c.checkIDs(LatePhone, "gets a notification in the app "+p.app+" for", p.notifiedIDs())
		}
	}
}

// wokenIDs returns the IDs of the messages for which one of the events names the member.
func (m *member) wokenIDs(events []wakeEvent) (ids []int64) {
	for _, e := range events {
		if slices.Contains(e.users, m.user) {
			ids = append(ids, e.message)
		}
	}
	return ids
}

// memberChecker checks the records of one member whose access has ended.
type memberChecker struct {
	*member
	report  *Report
	history []storedMessage
}

// countLaterPushes returns the number of acknowledged pushes that the member must not get while
// still trying to.
func (c *memberChecker) countLaterPushes() (count int) {
	for _, p := range c.room.pushes {
		if p.acked && p.startedAt > c.wakeUpsEndedAt && p.ackedAt < c.wakeUpsEndedAt+lingerTime {
			count++
		}
	}
	return count
}

func (c *memberChecker) checkClients() {
	for _, sub := range c.clients {
		late := slices.DeleteFunc(slices.Clone(sub.events), func(e event) bool {
			return e.kind != eventMessage || !c.isPushedAfter(int(e.number), c.readsEndedAt)
		})
		if len(late) > 0 {
			who := fmt.Sprintf("%v, connection %d, at %.3f s, receives", sub, late[0].connNumber, late[0].at.Seconds())
			c.addFinding(LateDelivery, who, int(late[0].number), len(late), c.readsEndedAt)
		}
	}
}

// checkIDs adds a finding if one of the IDs belongs to a push after the end of the wake-ups.
func (c *memberChecker) checkIDs(v Violation, verb string, ids []int64) {
	late := slices.DeleteFunc(slices.Clone(c.history), func(m storedMessage) bool {
		return !c.isPushedAfter(m.number, c.wakeUpsEndedAt) || !slices.Contains(ids, m.id)
	})
	if len(late) > 0 {
		c.addFinding(v, fmt.Sprintf("the user %q %s", c.user, verb), late[0].number, len(late), c.wakeUpsEndedAt)
	}
}

// isPushedAfter reports whether the first attempt of a push began after the given time.
func (c *memberChecker) isPushedAfter(number int, t time.Duration) bool {
	return number >= 0 && c.room.pushes[number].startedAt > t
}

func (c *memberChecker) addFinding(v Violation, who string, firstPush, count int, endedAt time.Duration) {
	c.report.addFinding(Finding{v, fmt.Sprintf("%s a message that was pushed at %.3f s, and %d more, although the %s succeeded at %.3f s; faults: %q",
		who, c.room.pushes[firstPush].startedAt.Seconds(), count-1, c.ending, endedAt.Seconds(), faultNames(c.faults))})
}
