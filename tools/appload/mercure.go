//go:build linux

package main

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"gopush/bench/measure"
)

const (
	mercurePath   = "/.well-known/mercure"
	mercureCookie = "__Secure-mercure_access_token"
	mercureIssuer = "https://example.com"
)

// mercureSettings is a Caddyfile. Without write_timeout, the hub would end each response after ten
// minutes.
const mercureSettings = `{
	admin off
	auto_https off
	persist_config off
	default_bind 127.0.0.1
	log {
		level ERROR
	}
	servers {
		protocols h1 h2
	}
}
%[1]s {
	%[2]s
	mercure {
		transport bolt {
			path %[4]s
		}
		heartbeat 25s
		write_timeout 0s
		resource_identifier ` + mercureIssuer + mercurePath + `
		issuer ` + mercureIssuer + ` {
			publisher {
				jwt %[3]q HS256
			}
			subscriber {
				jwt %[3]q HS256
			}
		}
	}
}
`

// startMercure runs Mercure's hub, which "make bin/mercure" puts beside this program.
func (c *pageComparison) startMercure(s *pageServer) {
	address, certificate := c.freeAddress(), ""
	if c.isDirect {
		certificate = "tls cert.pem key.pem"
	}
	s.url = c.urlOf(address)
	c.writeFile("Caddyfile", fmt.Appendf(nil, mercureSettings, s.url, certificate, c.jwtSecret, c.prefix+"mercure.db"))
	program, err := measure.FindProgram("mercure")
	c.check(err)
	cmd := c.command(program, "run", "--config", "Caddyfile")
	cmd.Env = append(os.Environ(), "XDG_DATA_HOME="+c.dir, "XDG_CONFIG_HOME="+c.dir)
	s.pid, _ = c.startServer("Mercure", cmd, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})

	token := c.signMercureToken("backend", "publish", "*")
	s.push = func(key, text string) (err error) {
		s.position, err = c.request("POST", s.url+mercurePath, url.Values{"topic": {key}, "data": {text}}.Encode(),
			"Authorization", "Bearer "+token, "Content-Type", "application/x-www-form-urlencoded")
		return err
	}
}

// signMercureToken returns an access token (RFC 9068) that allows one action on the topics.
func (r *rig) signMercureToken(user, action string, topics ...string) string {
	var matchers []string
	for _, topic := range topics {
		matchers = append(matchers, fmt.Sprintf(`{"match":%q}`, topic))
	}
	detail := fmt.Sprintf(`{"type":"https://mercure.rocks/authorization-detail","actions":[%q],"topics":[%s]}`, action, strings.Join(matchers, ","))

	now := time.Now()
	return r.signJWT(`{"alg":"HS256","typ":"at+jwt"}`,
		fmt.Sprintf(`{"iss":%q,"aud":%q,"sub":%q,"client_id":"app","jti":%q,"iat":%d,"exp":%d,"authorization_details":[%s]}`,
			mercureIssuer, mercureIssuer+mercurePath, user, rand.Text(), now.Unix(), now.Add(time.Hour).Unix(), detail))
}
