// Package postgres tests nodes that use PostgreSQL as their message store, as the registry of their
// cluster, or for the outbox. Some feature tests in other packages also run on PostgreSQL, because
// they are repeated for each kind of store.
package postgres
