package command

// Guard decides what the clients of public listeners may read.
type Guard interface{}
