package main

import (
	"fmt"
	"net"
	"net/http"
	"slices"
)

// The example has no passwords, so its cookie is simply the user's name. A real app keeps the
// sign-in that it already has.
const sessionCookie = "board-user"

func members() []string { return []string{"Ada", "Ben", "Cleo"} }

// currentUser returns the name of the user who is signed in, or "".
func currentUser(r *http.Request) string {
	cookie, err := r.Cookie(sessionCookie)
	if err != nil || !slices.Contains(members(), cookie.Value) {
		return ""
	}
	return cookie.Value
}

// setSession signs in the user whom the form specifies. A form without a user signs out.
func setSession(w http.ResponseWriter, r *http.Request) {
	http.SetCookie(w, &http.Cookie{Name: sessionCookie, Value: r.FormValue("user"), HttpOnly: true, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// signedIn returns a handler that responds with the status 401 unless a user is signed in.
func signedIn(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if currentUser(r) == "" {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `<!doctype html><a href="/">Sign in</a> first.`)
			return
		}
		next(w, r)
	}
}

// otherURL returns the URL of the board under this machine's other name. Browsers keep separate
// cookies for each name, so a second user can sign in there.
func otherURL(r *http.Request) string {
	host, port, _ := net.SplitHostPort(r.Host)
	if host == "localhost" {
		return "http://127.0.0.1:" + port
	}
	return "http://localhost:" + port
}
