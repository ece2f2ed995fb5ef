package acme

import (
	"errors"
	"fmt"
	"strings"

	"github.com/mholt/acmez/v3/acme"
)

// explain returns sentences with the cause of a failed order and its likely remedy.
func explain(err error, concernsAccount bool) string {
	problem, ok := errors.AsType[acme.Problem](err)
	if !ok {
		return fmt.Sprintf("%.1000s. Check acme_directory, and that the node can reach the CA and trusts its certificate.", err)
	}
	kind := strings.TrimPrefix(problem.Type, acme.ProblemTypeNamespace)
	remedy := remedyFor(kind)
	if concernsAccount {
		remedy = "The CA also refuses a new account. Ask its operator why, or choose another acme_directory."
	}
	return fmt.Sprintf("the CA says %.1000q (%.100s). %s", problem.Detail, kind, remedy)
}

// remedyFor returns the advice for a type of error of RFC 8555, section 6.7.
func remedyFor(kind string) string {
	switch kind {
	case "dns":
		return "Create an A or AAAA record that points the domain to this server."
	case "connection":
		return "Open port 443 in the firewall, and check that all A and AAAA records of the domain point to this server."
	case "tls", "unauthorized", "incorrectResponse":
		return "Check that port 443 of the domain leads to this server. Behind a proxy that ends TLS, such as Cloudflare, use tls_cert instead of acme."
	case "caa":
		return "Allow this CA in the CAA records of the domain."
	case "rateLimited":
		return "Wait until the CA's limit ends, and do not restart the node meanwhile."
	case "rejectedIdentifier":
		return "Use a public domain that you own."
	case "externalAccountRequired":
		return "Choose a CA that needs no external account."
	}
	return "Check the domain, acme_directory and the CA's status page."
}
