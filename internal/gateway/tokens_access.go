package gateway

// Subscriber describes a subscription to Session.EndForbidden.
type Subscriber struct {
	Key   string
	Reads bool // a blocking read waits on the key
}

// Rights returns whether a subscriber may stay, and whether it may get joins and leaves.
type Rights func(Subscriber) (stays, getsNotices bool)

// EndForbidden applies new rights to the client's subscriptions, and returns how many it has ended.
// It is for the callback of Gateway.Visit.
func (s Session) EndForbidden(rights Rights) (ended int) {
	var forbidden []string
	for sub := range s.c.subscriptions() {
		who := Subscriber{Key: s.l.subs.NameOf(sub.ref).name, Reads: sub.kinds&follows != 0}
		if stays, getsNotices := rights(who); !stays {
			forbidden = append(forbidden, who.Key)
		} else if !getsNotices {
			s.Subscription(who.Key).StopNotices()
		}
	}
	for _, key := range forbidden {
		s.Subscription(key).End(TokenRefused)
	}
	return len(forbidden)
}
