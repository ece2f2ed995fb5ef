package pg

import "github.com/prometheus/client_golang/prometheus"

// RegisterMetrics registers the metrics of the pool. Only one DB may use each registry.
func (db *DB) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_postgres_connections_in_use",
			Help: "Connections to PostgreSQL on which the store is running a statement.",
		}, func() float64 { return float64(db.Stats().InUse) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_postgres_connections_max",
			Help: "The setting postgres.max_connections, or less if the server admits few connections.",
		}, func() float64 { return float64(db.Stats().Max) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "gopush_postgres_connects_total",
			Help: "Attempts of the store to open a connection to PostgreSQL. If this grows quickly, connections fail or statements time out.",
		}, func() float64 { return float64(db.Stats().Opened) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "gopush_postgres_connection_wait_seconds_total",
			Help: "Time for which the store has waited for a free connection to PostgreSQL. If this grows while the database is not busy, raise postgres.max_connections.",
		}, func() float64 { return db.Stats().Waited.Seconds() }))
}
