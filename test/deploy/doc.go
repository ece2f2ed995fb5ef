// Package deploy tests the Compose file and the Helm chart. The tests render them with the real
// Compose and Helm programs, and run real gopush nodes with the resulting configuration. They need
// no container engine, because they simulate each container with Linux namespaces and a read-only
// root directory.
package deploy
