// Package auth authenticates and authorizes callers. It checks the API keys of backends and
// operators, the opaque tokens and JSON Web Tokens of subscribers, and the access rules for keys.
//
// The package never reveals a secret that it was given. Errors and logs contain no secrets, and
// stores receive only hashes. The package knows nothing about HTTP or connections: the caller
// passes in the secret and acts on the result.
//
// The package uses these terms:
//
//   - A registered token is an opaque token for one key, whose hash is in the store. Its tag is the
//     beginning of that hash, and identifies the token in revocations.
//   - A connection token is a JWT that says who a client is. A subscription token is a JWT for one
//     key. "A token for the key" is a subscription token or a registered token.
//   - A signer is a number that stands for the signing key, issuer and audience of a verified JWT.
//     The signer is withdrawn when the node no longer accepts that combination.
//   - A class is a group of clients to which a namespace allows an action, such as all users. See
//     namespace.Class.
//   - The markers "$" and "#" reserve a key for certain clients, as in "$news" and "room#17,18".
//   - A personal key belongs to the one user whose ID it ends in, as "inbox:#17" does.
//   - An app is a Pusher app, which has its own keys and users. See Apps.
package auth
