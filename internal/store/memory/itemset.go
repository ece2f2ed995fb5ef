package memory

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// itemSet contains the items of a set in the order of their names. The items are divided into runs
// of limited length, so that an insertion moves only a few pointers even if the set has millions.
type itemSet struct {
	name   string
	runs   [][]*item // no run is empty
	length int
}

// maxRun is the length above which a run is split.
const maxRun = 256

// search returns the position of the first item whose name is at least name, and reports whether
// that item has exactly this name. If there is no such item, the position is the end of the last
// run.
func (s *itemSet) search(name string) (run, i int, found bool) {
	if len(s.runs) == 0 {
		return 0, 0, false
	}
	run = sort.Search(len(s.runs)-1, func(r int) bool { return s.runs[r][len(s.runs[r])-1].name >= name })
	i, found = slices.BinarySearchFunc(s.runs[run], name, func(it *item, name string) int { return strings.Compare(it.name, name) })
	return run, i, found
}

// find returns the item with the given name, or nil. s may be nil.
func (s *itemSet) find(name string) *item {
	if s == nil {
		return nil
	}
	if run, i, found := s.search(name); found {
		return s.runs[run][i]
	}
	return nil
}

// insert adds an item whose name is new.
func (s *itemSet) insert(it *item) {
	s.length++
	if len(s.runs) == 0 {
		s.runs = [][]*item{{it}}
		return
	}
	run, i, _ := s.search(it.name)
	items := slices.Insert(s.runs[run], i, it)
	if len(items) <= maxRun {
		s.runs[run] = items
		return
	}
	s.runs = slices.Replace(s.runs, run, run+1, slices.Clone(items[:maxRun/2]), slices.Clone(items[maxRun/2:]))
}

// remove removes an item of the set.
func (s *itemSet) remove(it *item) {
	s.length--
	run, i, _ := s.search(it.name)
	switch items := slices.Delete(s.runs[run], i, i+1); {
	case len(items) == 0:
		s.runs = slices.Delete(s.runs, run, run+1)
	case 4*len(items) < cap(items):
		s.runs[run] = slices.Clone(items)
	default:
		s.runs[run] = items
	}
}

// from yields the items whose name is at least name, in order. s may be nil.
func (s *itemSet) from(name string) iter.Seq[*item] {
	return func(yield func(*item) bool) {
		if s == nil {
			return
		}
		for run, i, _ := s.search(name); run < len(s.runs); run, i = run+1, 0 {
			for _, it := range s.runs[run][i:] {
				if !yield(it) {
					return
				}
			}
		}
	}
}
