package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
)

// pushService returns a substitute for Expo's push service, which puts notifications on a screen.
func pushService(screen chan<- string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var notifications []struct{ Body string }
		if err := json.NewDecoder(r.Body).Decode(&notifications); err != nil || len(notifications) != 1 {
			http.Error(w, "send one notification", http.StatusBadRequest)
			return
		}
		screen <- "Notification: " + notifications[0].Body
		fmt.Fprintf(w, `{"data":[{"status":"ok","id":%q}]}`, rand.Text())
	}
}
