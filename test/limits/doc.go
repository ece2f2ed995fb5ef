// Package limits tests that invalid input, slow or hostile clients and overload neither exhaust a
// node nor affect its other clients.
package limits
