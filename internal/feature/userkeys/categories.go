package userkeys

import (
	"context"
	"strings"
	"sync"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

const (
	// categorySet has an item for each inbox category without a namespace, such as "inbox:orders#".
	categorySet = "categories:undeclared"
	// maxCategories is the limit that version 0.6.0 has for that set.
	maxCategories = 100
)

// A categoryList adds to categorySet in the background. Version 0.6.0 has no index, so its erasures
// depend on that set, both in a mixed cluster and after a downgrade. This version reads the set to
// find keys before the scan has entered them.
type categoryList struct {
	items   store.Items
	unsaved chan string // has room for all noted prefixes

	mu    sync.Mutex
	noted map[string]bool
}

func newCategoryList(items store.Items) *categoryList {
	return &categoryList{items: items, unsaved: make(chan string, maxCategories), noted: map[string]bool{}}
}

// note adds the category of key, which must contain "#". It does not block.
func (l *categoryList) note(key string) {
	prefix := key[:strings.LastIndexByte(key, '#')+1]
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.noted[prefix] && len(l.noted) < maxCategories {
		prefix = strings.Clone(prefix) // The key may be part of a large request.
		l.noted[prefix] = true
		l.unsaved <- prefix
	}
}

func (l *categoryList) run(ctx context.Context) {
	for {
		select {
		case prefix := <-l.unsaved:
			for l.save(ctx, prefix) != nil {
				if sleep.For(ctx, retryDelay) != nil {
					return
				}
			}
		case <-ctx.Done():
			return
		}
	}
}

func (l *categoryList) save(ctx context.Context, prefix string) error {
	stored, err := l.items.ListItems(ctx, categorySet, "", "", maxCategories)
	if err != nil || len(stored) == maxCategories {
		return err
	}
	return l.items.PutItems(ctx, []store.Item{{Set: categorySet, Name: prefix}})
}
