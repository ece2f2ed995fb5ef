// Package admin tests what operators see and use: status, metrics, alerts, logs, the audit log, the
// lists of keys and connections, and "gopush why".
package admin
