package certs

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/filewatch"
	"gopush/internal/base/sleep"
)

// Set owns the TLS certificates of the listeners and of the links to other nodes, and
// rereads their files. Certificates must be added before Watch is called.
type Set struct {
	All      []*Certificate
	OnChange func() // called after a certificate was replaced
	Metrics  prometheus.Registerer
	Log      *slog.Logger
}

// Add adds c to the watched certificates and registers a metric for its expiry. It does
// nothing if c is nil.
func (cs *Set) Add(c *Certificate) {
	if c == nil {
		return
	}
	cs.All = append(cs.All, c)
	c.log = cs.Log // The flaws so far are among the warnings about the settings.
	c.current.Load().warnIfExpiring(c.Name, cs.Log)
	cs.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_certificate_expiry_seconds", Help: "Seconds until a certificate expires. The value is negative if the certificate has expired.",
		ConstLabels: prometheus.Labels{"of": c.Name},
	}, c.SecondsLeft))
	cs.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_certificate_lifetime_seconds", Help: "Seconds for which a certificate is valid in total.",
		ConstLabels: prometheus.Labels{"of": c.Name},
	}, c.LifetimeSeconds))
}

// Watch polls the files of all certificates until ctx ends.
func (cs *Set) Watch(ctx context.Context) {
	if len(cs.All) == 0 {
		return
	}
	for range sleep.Ticks(ctx, filewatch.Interval) {
		for _, c := range cs.All {
			if c.refresh() {
				cs.OnChange()
			}
		}
	}
}

// CheckFlaws returns an error if files that were loaded may lock clients out.
func (cs *Set) CheckFlaws() error {
	var flaws []string
	for _, c := range cs.All {
		flaws = append(flaws, c.status.Load().flaws...)
	}
	if len(flaws) == 0 {
		return nil
	}

	slices.Sort(flaws) // Listeners often share their files.
	return errors.New(strings.Join(slices.Compact(flaws), "; "))
}

// Err returns the error of the first certificate whose files have changed and cannot be used, or
// nil if there is none.
func (cs *Set) Err() error {
	for _, c := range cs.All {
		if err := c.status.Load().err; err != nil {
			return err
		}
	}
	return nil
}
