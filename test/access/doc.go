// Package access tests who may do what: API keys and their rights, tokens, JWTs, rules for keys,
// TLS, CORS and trusted proxies. It also checks that a node reveals no secrets.
package access
