package message

// AppUserPrefix begins the ID of every user of a Pusher app, which is "pusher:APP:ID". Only a
// signature of that app may name such a user.
const AppUserPrefix = "pusher:"
