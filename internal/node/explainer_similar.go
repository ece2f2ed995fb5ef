package node

import (
	"context"

	"gopush/internal/admin/why"
)

// maxSimilar is how many similar keys an answer names.
const maxSimilar = 5

// similar returns existing keys that the caller may have meant instead of key. It also reports
// whether the first of them has the message id.
func (e *explainer) similar(ctx context.Context, key string, id int64) (found []string, hasMessage bool, err error) {
	variants := why.Variants(key)
	infos, err := e.hub.Infos(ctx, variants)
	if err != nil {
		return nil, false, err
	}
	for i, variant := range variants {
		if infos[i].Last == 0 && infos[i].Subscribers == 0 {
			continue
		}
		stored, err := e.hub.Range(ctx, variant, id, id, false, 1, 1)
		if err != nil {
			return nil, false, err
		}
		if len(stored) > 0 || infos[i].Last == id {
			return append([]string{variant}, found[:min(len(found), maxSimilar-1)]...), true, nil
		}
		found = append(found, variant)
	}
	return found[:min(len(found), maxSimilar)], false, nil
}
