package client

// FullJitter exports fullJitter, so that tests can supply the random numbers.
var FullJitter = fullJitter
