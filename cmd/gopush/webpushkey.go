package main

import (
	"fmt"

	"github.com/alecthomas/kong"

	"gopush/internal/feature/notify/webpush"
)

type webPushKeyCmd struct{}

// Help returns the text that is printed after the command's description.
func (*webPushKeyCmd) Help() string {
	return `You need this command only to manage the VAPID key yourself. Otherwise the nodes create a key and keep it in the store. The private key is printed to standard output, and the public key to standard error. A new key makes all existing Web Push subscriptions useless.

    (umask 077; gopush webpush-key > vapid.key)
    gopush serve --webpush.contact mailto:ops@example.com --webpush.private-key-file vapid.key
`
}

// Run prints a new key pair.
func (*webPushKeyCmd) Run(app *kong.Kong) error {
	private, public, err := webpush.GenerateKey()
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(app.Stdout, private); err != nil {
		return err
	}
	fmt.Fprintln(app.Stderr, "gopush: the public key is", public)
	return nil
}
