// Package deploy tests the Compose file and the Helm chart. The real tools render them, and real
// nodes run with the result. The tests need no container engine: they give each container its own
// network and read-only root directory by themselves.
package deploy
