package provider

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// apns is the provider for the Apple Push Notification service.
type apns struct {
	cfg    Config
	client *http.Client
	bearer *bearer
}

func newAPNs(cfg Config, client *http.Client) *apns {
	if cfg.Sandbox {
		cfg.URL = cmp.Or(cfg.URL, "https://api.sandbox.push.apple.com")
	}
	cfg.URL = cmp.Or(cfg.URL, "https://api.push.apple.com")
	// Apple wants a new JWT every 20 to 60 minutes.
	return &apns{cfg, client, newBearer(20*time.Minute, func(context.Context) (string, time.Duration, error) {
		token, err := cfg.sign(jwt.SigningMethodES256, jwt.MapClaims{})
		return token, 55 * time.Minute, err
	})}
}

func (p *apns) NewRequest(ctx context.Context, n *Notification) (*http.Request, error) {
	c := p.cfg.newContent(n)
	body, err := c.fit(maxPayloadBytes, func() object {
		payload := merge(object{}, c.link)
		if c.data != nil {
			child(payload, "aps")["alert"] = c.alert()
		}
		return merge(c.applePayload(payload), c.data)
	})
	if err != nil {
		return nil, err
	}
	token, err := p.bearer.get(ctx)
	if err != nil {
		return nil, err
	}
	r, err := p.cfg.newPost(ctx, p.cfg.URL+"/3/device/"+n.Token, token, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Apns-Topic", p.cfg.Topic)
	for name, value := range c.appleHeaders() {
		r.Header.Set(name, value.(string))
	}
	return r, nil
}

// applePayload adds the badge and the options to a payload, and returns it.
func (c *content) applePayload(payload object) object {
	aps := child(payload, "aps")
	if c.badge != nil {
		aps["badge"] = *c.badge
	}
	merge(payload, c.options["apns"])
	merge(payload, object{"headers": nil, "key": nil, "id": nil})
	// Apple would silently ignore these members outside "aps".
	for _, name := range []string{"alert", "badge", "sound", "category", "thread-id", "mutable-content", "content-available", "interruption-level"} {
		if value, ok := payload[name]; ok {
			merge(payload, object{name: nil, "aps": object{name: value}})
		}
	}
	return payload
}

// appleHeader matches the headers that a push may set.
var appleHeader = regexp.MustCompile(`^apns-(collapse-id|expiration|priority|push-type): [!-~]{1,64}$`)

// appleHeaders returns the headers that describe the notification. All values are strings.
func (c *content) appleHeaders() object {
	headers := object{
		"apns-push-type": "alert", "apns-priority": c.priority("10", "5"), "apns-collapse-id": c.collapseID,
		"apns-expiration": "0",
	}
	if c.ttl > 0 {
		headers["apns-expiration"] = strconv.FormatInt(time.Now().Add(c.ttl).Unix(), 10)
	}
	options, _ := c.options["apns"].(object)
	maps.DeleteFunc(stringify(merge(headers, options["headers"])), func(name string, value any) bool {
		return !appleHeader.MatchString(name + ": " + value.(string))
	})
	// Apple forbids the priority 10 for background pushes, and assumes it if the header is missing.
	if headers["apns-push-type"] == "background" && headers["apns-priority"] != "1" {
		headers["apns-priority"] = "5"
	}
	return headers
}

func (p *apns) Send(ctx context.Context, n *Notification, r *http.Request) Answer {
	return Post(ctx, p.client, r, func(response *http.Response, body []byte) Answer {
		// Apple's success has no body, unlike the page of a web server behind a wrong url.
		if response.StatusCode == http.StatusOK && (len(body) == 0 || response.Header.Get("Apns-Id") != "") {
			return Answer{Outcome: Accepted, Status: http.StatusOK}
		}
		return p.classifyFailure(n, response, body)
	})
}

func (p *apns) classifyFailure(n *Notification, response *http.Response, body []byte) Answer {
	var said struct {
		Reason    string
		Timestamp int64
	}
	_ = json.Unmarshal(body, &said) // A body of another form has no reason.
	a := newFailure(response, said.Reason, "", n.Token)
	switch reason := said.Reason; {
	case a.Status >= 500:
		a.RetryAfter = cmp.Or(a.RetryAfter, 15*time.Minute)
	case a.Status == http.StatusTooManyRequests:
		a.RetryAfter = cmp.Or(a.RetryAfter, 10*time.Second)
	case reason == "", reason == "IdleTimeout":
	case a.Status == http.StatusGone:
		a.setGone()
		if said.Timestamp > 0 {
			a.GoneSince = time.UnixMilli(said.Timestamp)
		}
	case reason == "BadDeviceToken":
		a.setMismatch(mismatchWait, "Check the app's setting sandbox. Builds from Xcode need true, and those from TestFlight and the App Store need false.")
	case reason == "DeviceTokenNotForTopic", reason == "Forbidden":
		a.setMismatch(mismatchWait, "Check that topic is the bundle ID of the app that has registered this token.")
	case strings.Contains(reason, "Topic"):
		a.Remedy = "Set topic to the app's bundle ID, and check that the key is allowed to send to it."
	case strings.HasPrefix(reason, "BadEnvironmentKey"):
		a.Remedy = "The key belongs to Apple's other environment. Change sandbox, or use another key."
	case reason == "ExpiredProviderToken":
		p.bearer.reject(response.Request)
		a.Remedy = "Check the node's clock."
	case a.Status == http.StatusForbidden:
		a.Remedy = "Check that key_id and team_id belong to key_file, and that the key is enabled for APNs and not revoked."
	case a.Status == http.StatusBadRequest, a.Status == http.StatusRequestEntityTooLarge:
		a.setRefused()
		a.IsTooBig = a.Status == http.StatusRequestEntityTooLarge
	default:
		a.Remedy = "Check the app's url."
	}
	return a
}
