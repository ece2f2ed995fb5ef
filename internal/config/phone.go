package config

import (
	"fmt"
	"net"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// PhoneApp holds the settings of an app on phones. The tags mean the same as those of Config, and
// the tag "only" names the one service that has a field. A nil field is not set.
type PhoneApp struct {
	Name    *string `example:"ios" help:"Name under which phones register. It is required."`
	Service *string `example:"apns" oneof:"apns,fcm,expo" help:"Push service of the app. It is required."`
	Key     *Secret `example:"the content of the file" placeholder:"SECRET" help:"Content of key_file, as an alternative to it. The keys of Apple and Google may be in base64."`
	KeyFile *string `example:"AuthKey_ABC123DEFG.p8" placeholder:"FILE" help:"File with Apple's signing key (.p8), Google's service account (JSON), or Expo's optional access token. The node reads it again on SIGHUP."`

	KeyID   *string `name:"key-id" only:"apns" example:"ABC123DEFG" help:"ID of the signing key. APNs requires it."`
	TeamID  *string `name:"team-id" only:"apns" example:"DEF123GHIJ" help:"ID of your team at Apple. APNs requires it."`
	Topic   *string `only:"apns" example:"com.example.shop" help:"Bundle ID of the app. APNs requires it."`
	Sandbox *bool   `only:"apns" example:"false" help:"Use the development environment of APNs, which builds from Xcode need. The default is production."`

	Badge         *bool     `example:"true" help:"Make the iOS badge follow the unread count of all the user's personal keys. By default, the badge is not changed."`
	FallbackTitle *string   `example:"Shop" help:"Title of a notification whose message has no text, or may not be shown. By default, there is none."`
	FallbackBody  *string   `example:"You have news" help:"Body of such a notification. The default is: New message."`
	ReceiptDelay  *Duration `only:"expo" example:"15m" min:"1s" max:"12h" help:"How long the node waits before it asks Expo for a receipt. The default is 15m."`
	URL           *string   `name:"url" example:"https://relay.example.com" placeholder:"URL" help:"Address that replaces that of the service. webpush.tls_ca applies to it."`
}

// PhoneApps is the value of the setting phone_app. In the file, each element is a [[phone_app]]
// table. A flag or an environment variable has the list as JSON.
type PhoneApps []PhoneApp

const phoneAppSetting = "phone_app"

func phoneAppKind() *tableKind {
	return &tableKind{
		name: phoneAppSetting, noun: "phone app", fields: reflect.TypeFor[PhoneApp](), example: `[{"name":"expo","service":"expo"}]`,
		label: "name", noLabel: "name is missing; choose one such as ios or android", required: "An app needs name and service.",
		aliases: map[string]string{"bundle_id": "topic", "production": "sandbox", "access_token": "key", "credentials_file": "key_file", "provider": "service"},
	}
}

// UnmarshalText implements encoding.TextUnmarshaler, like Namespaces.UnmarshalText.
func (list *PhoneApps) UnmarshalText(text []byte) error {
	return phoneAppKind().appendTables((*[]PhoneApp)(list), text)
}

func (a *PhoneApp) label() string { return phoneAppKind().labelOf(valueOrZero(a.Name)) }

var (
	phoneAppName = regexp.MustCompile(`^\w[\w.-]{0,63}$`)
	appleID      = regexp.MustCompile(`^[A-Z0-9]{10}$`)
	bundleID     = regexp.MustCompile(`^[\w.-]{1,255}$`)
)

// checkPhoneApps reports the mistakes that parsing a single field cannot find.
func (c *Config) checkPhoneApps(add func(name, text string)) {
	for i, a := range c.PhoneApps {
		a.check(func(field, text string) { add(a.label()+": "+field, text) })
		if slices.ContainsFunc(c.PhoneApps[:i], func(other PhoneApp) bool { return other.label() == a.label() }) {
			add(a.label()+": name", "the name is given twice; give each app its own")
		}
	}
}

func (a *PhoneApp) check(add func(field, text string)) {
	require := func(field string, value *string, syntax *regexp.Regexp, want string) {
		if !syntax.MatchString(valueOrZero(value)) {
			add(field, "must be "+want)
		}
	}
	require("name", a.Name, phoneAppName, "1 to 64 letters, digits and _ . -, and begin with a letter or a digit")
	service := valueOrZero(a.Service)
	switch service {
	case "":
		add("service", "missing: set it to apns, fcm or expo")
		return
	case "apns":
		require("key_id", a.KeyID, appleID, "the 10 capital letters and digits in the name of Apple's file AuthKey_….p8")
		require("team_id", a.TeamID, appleID, "the 10 capital letters and digits that Apple shows under Membership details")
		require("topic", a.Topic, bundleID, "the bundle ID of the app, such as com.example.shop")
	}
	for _, field := range settingsOf(reflect.TypeFor[PhoneApp]()) {
		if only := field.Tag.Get("only"); only != "" && only != service && !reflect.ValueOf(*a).FieldByIndex(field.Index).IsNil() {
			add(field.name, fmt.Sprintf("only the service %s has this setting; remove it", only))
		}
	}
	if _, err := a.Credentials(); err != nil {
		add(a.keyField(), err.Error())
	}
	if address := valueOrZero(a.URL); address != "" && (!isServiceURL(address) || service == "apns" && !strings.HasPrefix(address, "https:")) {
		add("url", "must be https://HOST, optionally with a port and a path")
	}
}

// isServiceURL reports whether credentials may be sent to an address, and a path appended to it.
func isServiceURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(address, "?#") || hasInvalidPort(address) {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}
