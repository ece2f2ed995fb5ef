//go:build linux

package main

import (
	"fmt"
	"strconv"
)

// notify pushes a message, and returns when the page has sent all that the message causes.
func (p *page) notify(options string) {
	p.want.Add(1)
	p.rig.push(message(p.key, options))
	p.rig.await("a page to show a message", p.isCurrent)
}

func (p *page) newestID() string { return strconv.Quote(formatID(p.last.Load())) }

// openBell marks all messages as seen.
func (p *page) openBell() { p.mustCall("mark", `"seen":`+p.newestID()) }

// click marks the newest message as read.
func (p *page) click() { p.mustCall("mark", `"mark":"read","ids":[`+p.newestID()+`]`) }

// readAll moves the read marker to the newest message.
func (p *page) readAll() {
	p.mustCall("ack", `"id":`+p.newestID())
	p.mustCall("inbox", `"limit":0`)
}

func (p *page) mustCall(method, data string) *reply {
	got := p.call(method, data)
	if got == nil {
		p.rig.fail(fmt.Errorf("gopush.%s has failed for %s: %.100s", method, p.key, data))
		return new(reply)
	}
	return got
}
