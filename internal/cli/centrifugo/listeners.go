package centrifugo

import (
	"cmp"
	"encoding/base64"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// minAPIKeyBytes is the length below which gopush refuses an API key by default.
const minAPIKeyBytes = 8

// translateListeners translates the HTTP server and its API. Centrifugo can serve clients and
// backends on one port, but gopush has a listener for each.
func (t *translation) translateListeners() {
	b := t.newBlock("Listeners, and the key of the server API")
	host, port := t.text("http_server.address"), strconv.FormatInt(cmp.Or(t.number("http_server.port"), 8000), 10)
	tls := t.listenerTLS("http_server.tls.", "public")
	if t.isOn("http_server.tls_autocert.enabled") {
		t.note("gopush does not obtain certificates. Get one with a program such as certbot, and save it as "+
			"public-cert.pem and public-key.pem. Or let a proxy handle TLS, and remove the files from the setting public.",
			t.active("http_server.tls_autocert.enabled", "http_server.tls_autocert.*")...)
		tls = "?tls_cert=public-cert.pem&tls_key=public-key.pem"
	}
	b.set("public", []string{net.JoinHostPort(host, port) + tls})
	b.set("public_protocols", "centrifuge")

	if t.isOn("http_server.tls_external") {
		tls = ""
	}
	tls = cmp.Or(t.listenerTLS("http_server.internal_tls.", "admin"), tls)
	internalHost, internalPort := cmp.Or(t.text("http_server.internal_address"), host), t.text("http_server.internal_port")
	switch hasKey := t.translateAPIKey(b); {
	case !hasKey:
		t.advise("Without an API key, gopush serves the API only on 127.0.0.1:6970.",
			"http_api.external", "http_server.internal_address", "http_server.internal_port")
	case internalPort != "" && internalPort != port:
		b.set("admin", []string{net.JoinHostPort(internalHost, internalPort) + tls})
		t.advise("gopush serves the API only at the address in the setting admin. Point your backend to it.", "http_api.external")
	default:
		t.note("gopush does not serve the API on the port for clients. Point your backend to http://127.0.0.1:6970/api. "+
			`If the backend runs on another machine or in another container, add admin = [":6970"].`,
			t.active("http_api.key", "http_api.external", "http_server.internal_address", "http_server.internal_port")...)
	}
	t.advise("TLS is not enabled there, or gopush does not use this option for a listener. Nothing to do.",
		"http_server.tls.*", "http_server.internal_tls.*", "http_server.tls_autocert.*")
}

// translateAPIKey translates who may call the server API, and reports whether there is an API key.
func (t *translation) translateAPIKey(b *block) bool {
	key, isOpen := t.text("http_api.key"), t.isOn("http_api.insecure")
	switch {
	case t.isOn("http_api.disabled"):
		t.advise("The API was off, but programs on the node's machine can use gopush's API at 127.0.0.1:6970. "+
			"To prevent that, set api_keys.", "http_api.disabled", "http_api.key", "http_api.insecure")
		return false
	case isOpen:
		t.advise("Only programs on the node's machine may use the API without a key, at http://127.0.0.1:6970/api. "+
			"A backend on another machine needs a key in api_keys, and an address in admin.", "http_api.insecure")
	case key == "":
		t.note("No API key is set, so Centrifugo refused every call. Programs on the node's machine can use gopush's API at 127.0.0.1:6970. "+
			"To prevent that, set api_keys.", t.nameForVersion("api_key", "http_api.key"))
	}
	if key == "" {
		return false
	}
	b.set("api_keys", []string{"backend:" + key})
	b.set("api_keys_on_loopback", !isOpen)
	t.checkSecretLength("http_api.key", minAPIKeyBytes)
	return true
}

// nameForVersion returns one of the two names of an option that is not set.
func (t *translation) nameForVersion(in5, in6 string) string {
	if t.version == 5 {
		return in5
	}
	return in6
}

// listenerTLS returns the part of an address that turns TLS on, or "" if the section is off.
func (t *translation) listenerTLS(section, listener string) string {
	if !t.isOn(section + "enabled") {
		return ""
	}
	escape := strings.NewReplacer("%2F", "/", "+", "%20")
	file := func(option, name string) string {
		return escape.Replace(url.QueryEscape(t.pemFile(section+option, listener+"-"+name+".pem")))
	}
	cert, key := file("cert_pem", "cert"), file("key_pem", "key")
	if cert == "" || key == "" {
		t.fail("TLS needs a certificate and a private key.", t.nameOf(section+"enabled"))
	}
	query := "?tls_cert=" + cert + "&tls_key=" + key
	if ca := file("client_ca_pem", "client-ca"); ca != "" {
		query += "&tls_client_ca=" + ca
	}
	return query
}

// pemFile returns the name of the file in the option at path. gopush reads certificates only from
// files, so if the option has the content itself, pemFile asks the operator to save it under the
// name in "substitute".
func (t *translation) pemFile(path, substitute string) string {
	value := t.text(path)
	decoded, _ := base64.StdEncoding.DecodeString(value)
	if !strings.Contains(value+string(decoded), "-----BEGIN") {
		return value
	}
	t.advise("gopush reads this from a file. Save the value in PEM format as "+substitute+".", path)
	return substitute
}
