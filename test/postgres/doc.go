// Package postgres tests nodes that use PostgreSQL as their store, as their registry, or for the
// outbox. Tests of single features in the other packages run on PostgreSQL too, where they loop over
// stores.
package postgres
