package contract

import (
	"fmt"
	"regexp"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// A Scene has what a path of the kind Notice needs to cause a notice in one key.
type Scene struct {
	Node  *testkit.Node
	Key   string
	Users []string       // the users to whom the backend has given a credential
	Push  func() Message // stores a message
	// NewUser returns a client of the path that has access, and has not made its request yet.
	NewUser func() *Client
}

// httpNoticePaths returns the paths of the notices in JSON lines.
func httpNoticePaths() []*Path {
	path := func(name, query, right string, cause func(Scene) string) *Path {
		return &Path{
			Name: name, Kind: Notice, Right: right, Accepts: tokensAndCookies, Cause: cause,
			ask: func(c *Client) bool { return c.request("GET", "/v1/sub/"+c.escapedKey()+query, "").isSuccess() },
		}
	}
	return []*Path{
		path("json-lines-joins", "?join_leave=1", "presence", Scene.joinAndLeave),
		path("json-lines-deletions", "?deletions=1", "", Scene.deleteMessage),
		path("json-lines-reads", "?device=phone", "", Scene.markAsRead),
	}
}

func (s Scene) admit(c *Client) *Client {
	if !c.Ask() {
		c.t.Fatalf("the client that should cause a notice is refused, and has got %s", c)
	}
	return c
}

// joinAndLeave returns the name of a new member, which is in the notices of its join and its leave.
func (s Scene) joinAndLeave() string {
	member := s.admit(s.NewUser())
	member.Disconnect()
	return member.User
}

func (s Scene) deleteMessage() string {
	m := s.Push()
	s.Node.DeleteMessages(s.Key, m.ID)
	return fmt.Sprintf(`"ids":[%q]`, message.FormatID(m.ID))
}

func (s Scene) markAsRead() string {
	m := s.Push()
	for _, user := range s.Users {
		if a := testkit.DoHTTP(s.Node.T, "POST", s.Node.AdminURL("/v1/keys/"+s.Key+"/receipts?user="+user), ""); a.Status != 200 {
			s.Node.T.Fatalf("marking the messages as read gives %d %s", a.Status, a.Body)
		}
	}
	return fmt.Sprintf(`"id":%q,"unread":0`, message.FormatID(m.ID))
}

// raiseCount adds a subscriber to a Pusher channel, and returns the count that the subscriber gets.
func (s Scene) raiseCount() string {
	c, count := s.admit(s.NewUser()), regexp.MustCompile(`subscription_count\\":\d+}`)
	testkit.Eventually(c.t, "the new subscriber gets a count", func() bool { return c.Has("pusher_internal:subscription_count") })
	frames, _, _ := c.received()
	return find(frames, count)[0]
}

// signInWatchedUser signs in as the user whom the other clients of the key have on their watchlist.
func (s Scene) signInWatchedUser() string {
	c := s.NewUser()
	c.User = c.watchedUser()
	return `online\",\"user_ids\":[\"` + s.admit(c).User
}
