// Package store defines the contract between gopush and the place where it keeps messages.
package store
