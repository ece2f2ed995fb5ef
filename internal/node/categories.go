package node

import (
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/categories"
)

// openCategories creates n.categories.
func (n *Node) openCategories(cfg *config.Config) {
	n.categories = categories.New(categories.Config{
		Access: n.settings.access, Store: n.storage.store,
		Timeout: time.Duration(cfg.StoreTimeout), Log: partLogger(n.log, "categories"),
	})
	n.tasks = append(n.tasks, n.categories.Run)
}

// admitKey checks the key of a push, and notes its category.
func (n *Node) admitKey(key string) error {
	if err := n.settings.checkOwner(key); err != nil {
		return err
	}
	n.categories.Note(key)
	return nil
}
