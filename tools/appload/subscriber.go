//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"
)

// A subscriber is a client in a comparison. Unlike a page, it has several keys and loads no inbox.
// The rig fails if a server disconnects it.
type subscriber struct {
	rig       *rig
	subject   *subject
	user      string
	keys      []string               // the first is the user's own key
	positions map[string]publication // by key; owned by the goroutine that reads
	arrived   chan struct{}          // has one value for a message that nobody has awaited yet
	leave     func()                 // ends the connection, and waits for the goroutine that reads
}

// keepReading calls read until the subscriber leaves, and then calls closeConn.
func (s *subscriber) keepReading(read, closeConn func() error) {
	ctx, cancel := context.WithCancel(s.rig.ctx)
	context.AfterFunc(ctx, func() { closeConn() })
	ended := make(chan struct{})
	s.leave = func() {
		cancel()
		<-ended
	}

	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			err := read()
			if err != nil && ctx.Err() == nil {
				s.rig.fail(fmt.Errorf("the subscriber %s of %s: %w", s.user, s.subject.name, err))
			}
		}
	}()
}

func (s *subscriber) onMessage() {
	select {
	case s.arrived <- struct{}{}:
	default:
		s.rig.fail(fmt.Errorf("%s has sent %s too many messages", s.subject.name, s.user))
	}
}

func (s *subscriber) awaitMessage() {
	select {
	case <-s.arrived:
	case <-s.rig.ctx.Done():
	case <-time.After(time.Minute):
		s.rig.fail(fmt.Errorf("a message of %s for %s has not arrived", s.subject.name, s.user))
	}
}

// connectSDK connects and resumes as a Centrifuge SDK does. A node subscribes the client to the
// user's own key without a command.
func (s *subscriber) connectSDK(address string) error {
	socket, err := s.rig.dial(s.rig.ctx, address+sdkPath)
	if err != nil {
		return err
	}
	conn := socket.conn

	keys, personal := s.keys, ""
	if !s.subject.resumes {
		clear(s.positions)
	}
	if s.subject.node != nil {
		keys, personal = keys[1:], fmt.Sprintf(`,"subs":{%q:{%s}}`, keys[0], s.resumeFields(keys[0]))
	}
	commands := fmt.Appendf(nil, `{"connect":{"token":%q,"name":"js"%s},"id":1}`, s.rig.signToken(s.user), personal)
	subscribe := func(key string) []byte {
		return fmt.Appendf(nil, `{"subscribe":{"channel":%q,%s},"id":%d}`, key, s.resumeFields(key), 2+slices.Index(keys, key))
	}
	for _, key := range keys {
		commands = append(append(commands, '\n'), subscribe(key)...)
	}

	unanswered := 1 + len(keys)
	read := func() error {
		_, frame, err := conn.Read(context.Background())
		if err != nil {
			return err
		}
		for line := range bytes.Lines(frame) {
			var got reply
			err := json.Unmarshal(line, &got)
			switch {
			case err != nil || got.Error != nil:
				return fmt.Errorf("the server has sent %s", line)
			case got.ID == 1:
				s.positions[s.keys[0]] = got.Connect.Subs[s.keys[0]]
				unanswered--
			case got.ID > 1:
				key := keys[got.ID-2]
				s.positions[key] = got.Subscribe.publication
				for _, missed := range got.Subscribe.Publications {
					s.onPublication(key, missed)
				}
				unanswered--
			case got.Push.Unsubscribe != nil && s.subject.node == nil:
				// The Centrifuge library ends a subscription whose position it doubts.
				s.subject.resubscribes.Add(1)
				conn.Write(context.Background(), websocket.MessageText, subscribe(got.Push.Channel))
			case bytes.Contains(line, []byte(`"pub":`)): // An unstored message has no offset.
				s.onPublication(got.Push.Channel, got.Push.Pub)
			case bytes.HasPrefix(line, []byte("{}")):
				conn.Write(context.Background(), websocket.MessageText, line) // The next read reports errors.
			}
		}
		return nil
	}

	defer time.AfterFunc(time.Minute, func() { conn.CloseNow() }).Stop()
	err = conn.Write(s.rig.ctx, websocket.MessageText, commands)
	for err == nil && unanswered > 0 {
		err = read()
	}
	s.keepReading(read, conn.CloseNow)
	return err
}

func (s *subscriber) onPublication(key string, p publication) {
	s.positions[key] = publication{p.Offset, s.positions[key].Epoch}
	s.onMessage()
}

func (s *subscriber) resumeFields(key string) string {
	at, isKnown := s.positions[key]
	return fmt.Sprintf(`"recover":%t,"offset":%d,"epoch":%q`, isKnown, at.Offset, at.Epoch)
}

func (s *subscriber) connectNchan(address string) error {
	socket, err := s.rig.dial(s.rig.ctx, address+"/sub/"+url.PathEscape(strings.Join(s.keys, ",")))
	if err != nil {
		return err
	}

	s.keepReading(func() error {
		_, _, err := socket.conn.Read(context.Background())
		if err == nil {
			s.onMessage()
		}
		return err
	}, socket.conn.CloseNow)
	return nil
}
