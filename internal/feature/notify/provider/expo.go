package provider

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopush/internal/message"
)

// expo is the provider for Expo's push service, which forwards to APNs and FCM. Each request has
// one message, because a single token of another project would make Expo refuse a whole batch.
type expo struct {
	cfg     Config
	clients expoClients
	rate    rate
}

// expoClients has separate connections for each priority. A client has only a few, so an urgent
// request would otherwise wait for seconds behind the requests of a campaign.
type expoClients struct{ bulk, normal, high *http.Client }

func (c expoClients) of(priority message.Priority) *http.Client {
	switch {
	case priority.IsBulk():
		return c.bulk
	case priority == message.High:
		return c.high
	}
	return c.normal
}

const (
	// maxExpoBytes leaves room for the members that Expo adds.
	maxExpoBytes = maxPayloadBytes - 300
	// MaxTickets is the most tickets for one call of Receipts, as in Expo's SDK.
	MaxTickets = 300
)

func newExpo(cfg Config, clients expoClients) *expo {
	cfg.URL = cmp.Or(cfg.URL, "https://exp.host")
	// Expo allows 600 a second. The margin is for requests that are delayed and arrive together.
	return &expo{cfg: cfg, clients: clients, rate: rate{interval: time.Second / 500}}
}

func (p *expo) NewRequest(ctx context.Context, n *Notification) (*http.Request, error) {
	c := p.cfg.newContent(n)
	c.isTextRepeated = true // Expo passes the text to FCM as a notification and as data.
	body, err := c.fit(maxExpoBytes, func() object { return c.expoMessage(n.Token) })
	if err != nil {
		return nil, err
	}
	if err := p.rate.wait(ctx); err != nil {
		return nil, err
	}
	return p.cfg.newPost(ctx, p.cfg.URL+"/--/api/v2/push/send", p.cfg.AccessToken, []byte("["+string(body)+"]"))
}

func (c *content) expoMessage(token string) object {
	m := merge(c.alert(), object{"ttl": int(c.ttl.Seconds()), "priority": c.priority("high", "normal")})
	if c.badge != nil {
		m["badge"] = *c.badge
	}
	if c.data != nil {
		m["collapseId"], m["tag"] = c.collapseID, c.collapseID
		m["data"] = merge(object{}, c.link)
		merge(m, c.options["expo"])
		merge(child(m, "data"), c.data)
	}
	m["to"] = token
	return m
}

func (p *expo) Send(ctx context.Context, n *Notification, r *http.Request) Answer {
	return Post(ctx, p.clients.of(n.Priority), r, func(response *http.Response, body []byte) Answer {
		var said struct{ Data []expoResult }
		_ = json.Unmarshal(body, &said) // A body of another form has no ticket.
		if response.StatusCode != http.StatusOK || len(said.Data) != 1 {
			return classifyExpoFailure(response, body)
		}
		return said.Data[0].classify(response)
	})
}

// Receipts returns the final answers for up to MaxTickets tickets. A ticket whose receipt is not
// ready is missing from the result. The context must have a deadline.
func (a *App) Receipts(ctx context.Context, tickets []string) (map[string]Answer, error) {
	p, ok := a.Provider.(*expo)
	if !ok || len(tickets) == 0 {
		return nil, nil
	}
	r, err := p.cfg.newPost(ctx, p.cfg.URL+"/--/api/v2/push/getReceipts", p.cfg.AccessToken, message.EncodeJSON(object{"ids": tickets}))
	if err != nil {
		return nil, err
	}
	answers := map[string]Answer{}
	return answers, Post(ctx, p.clients.normal, r, func(response *http.Response, body []byte) Answer {
		var said struct{ Data map[string]expoResult }
		_ = json.Unmarshal(body, &said) // A body of another form has no receipts.
		if response.StatusCode != http.StatusOK || said.Data == nil {
			return classifyExpoFailure(response, body)
		}
		for ticket, receipt := range said.Data {
			final := receipt.classify(response)
			final.IsReceipt = true
			answers[ticket] = final
		}
		return Answer{}
	}).Err
}

// quotedExpoToken matches the tokens that Expo quotes in its messages.
var quotedExpoToken = regexp.MustCompile(`\w+PushToken\[[^\]]*\]|\w{8}(-\w{4}){3}-\w{12}`)

// classifyExpoFailure returns the answer for a request that has failed as a whole.
func classifyExpoFailure(response *http.Response, body []byte) Answer {
	var said struct {
		Errors [1]struct{ Code, Message string }
	}
	_ = json.Unmarshal(body, &said) // A body of another form has no reason.
	first := said.Errors[0]
	a := newFailure(response, first.Code, quotedExpoToken.ReplaceAllString(first.Message, "…"), "")
	switch {
	case a.Status == http.StatusUnauthorized, first.Code == "UNAUTHORIZED":
		a.Remedy = "Set key or key_file to an access token of the Expo project."
	case first.Code == "VALIDATION_ERROR":
		a.setRefused()
	}
	return a
}

// expoResult is a ticket or a receipt.
type expoResult struct {
	Status, ID, Message string
	Details             struct {
		Error string
		APNs  struct{ Reason string }
		FCM   struct{ Error string }
	}
}

func (r *expoResult) classify(response *http.Response) Answer {
	if r.Status == "ok" {
		return Answer{Outcome: Accepted, Status: http.StatusOK, Ticket: r.ID}
	}
	// Expo's general errors, DeveloperError and ProviderError, wrap the reason of Apple or Google.
	wrapped := cmp.Or(r.Details.APNs.Reason, r.Details.FCM.Error)
	isOneOf := func(reasons ...string) bool {
		return slices.Contains(reasons, r.Details.Error) || slices.Contains(reasons, wrapped)
	}
	reason := strings.Trim(cmp.Or(r.Details.Error, r.Status)+": "+wrapped, ": ")
	a := newFailure(response, reason, quotedExpoToken.ReplaceAllString(r.Message, "…"), "")
	switch {
	case isOneOf("DeviceNotRegistered", "Unregistered", "ExpiredToken", "NotRegistered", "InvalidRegistration", "UNREGISTERED"):
		a.setGone()
	case isOneOf("MessageTooBig", "PayloadTooLarge"):
		a.setRefused()
		a.IsTooBig = true
	case isOneOf("INVALID_ARGUMENT", "InvalidDataKey", "BadCollapseId", "BadPriority", "BadExpirationDate"):
		a.setRefused()
	case isOneOf("MessageRateExceeded"):
		a.Remedy = "The phone gets too many notifications. Try again later."
	case isOneOf("BadDeviceToken", "DeviceTokenNotForTopic"):
		a.setMismatch(mismatchWait, "Apple does not accept this phone's token. Check the bundle ID and the environment of the app's build.")
	case isOneOf("InvalidCredentials", "InvalidProviderToken", "TopicDisallowed", "MismatchSenderId", "SENDER_ID_MISMATCH", "DeveloperError"):
		a.setMismatch(15*time.Minute, `Give Expo valid keys for APNs and FCM with "eas credentials".`)
	}
	return a
}
