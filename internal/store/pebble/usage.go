package pebble

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
)

// RegisterMetrics registers gauges for disk capacity planning. The values are read from the disk at
// each scrape. A value that cannot be read is NaN.
func (s *Store) RegisterMetrics(reg prometheus.Registerer) {
	gauge := func(name, help string, value func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("gopush_store_bytes", "Size of the embedded store on disk.", s.diskSize)
	gauge("gopush_store_free_bytes", "Free space on the disk of the embedded store.", s.FreeBytes)
	gauge("gopush_store_min_free_bytes", "Free disk space that the embedded store requires (min_free_bytes). With less free space, pushes of stored messages fail.",
		func() float64 { return float64(s.cfg.MinFreeBytes) })
}

// diskSize returns the total size of the store's files in bytes, or NaN if it cannot be read.
func (s *Store) diskSize() (sum float64) {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return math.NaN()
	}
	for _, name := range names {
		info, err := s.cfg.FS.Stat(s.cfg.FS.PathJoin(s.cfg.Dir, name))
		// Pebble may remove a file at any time, so errors are ignored.
		if err == nil && !info.IsDir() {
			sum += float64(info.Size())
		}
	}
	return sum
}

// FreeBytes returns the free space on the store's disk, or NaN if it cannot be read. Unlike
// diskSize, it is cheap.
func (s *Store) FreeBytes() float64 {
	usage, err := s.cfg.FS.GetDiskUsage(s.cfg.Dir)
	if err != nil {
		return math.NaN()
	}
	return float64(usage.AvailBytes)
}

// Space returns the free space and the capacity of the store, in bytes. The free space is what the
// store can still take before the disk reaches MinFreeBytes. The capacity is the free space plus
// the size of the store. Files of other programs are not part of the capacity, so an empty store on
// a mostly full disk still counts as empty. Both results are 0 if the disk cannot be read.
func (s *Store) Space() (free, capacity int64) {
	onDisk, size := s.FreeBytes(), s.diskSize()
	if math.IsNaN(onDisk) || math.IsNaN(size) {
		return 0, 0
	}
	free = max(int64(onDisk)-s.cfg.MinFreeBytes, 0)
	return free, free + int64(size)
}
