package node

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"gopush/internal/cluster"
)

// question is a query that one node sends to all nodes on behalf of an operator. Each node answers
// for itself. Queries (Q) and answers (A) travel between nodes as JSON.
type question[Q, A any] struct {
	topic   string
	self    string           // name of this node
	cluster *cluster.Cluster // nil without a cluster
	own     func(context.Context, Q) ([]A, error)
}

// newQuestion registers own as this node's handler for queries about topic. Call it before the
// cluster runs.
func newQuestion[Q, A any](n *Node, topic string, own func(context.Context, Q) ([]A, error)) question[Q, A] {
	q := question[Q, A]{topic, nodeName(n.cfg.Load()), n.cluster, own}
	if n.cluster != nil {
		n.cluster.Inform(topic, q.answer)
	}
	return q
}

// askTime is how long the other nodes have to answer.
const askTime = time.Second

// ask sends query to the named node, or to all nodes if node is empty. It returns their answers in
// no particular order, and the names of the nodes that did not answer in time. Only a failure on
// this node is returned as an error.
func (q question[Q, A]) ask(ctx context.Context, node string, query Q) (all []A, missing []string, err error) {
	var others []A
	var asking sync.WaitGroup
	if q.cluster != nil && node != q.self {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, askTime)
			defer cancel()
			missing = q.cluster.Inquire(ctx, node, q.topic, string(encode(query)), func(texts []string) error {
				answers, err := decode[A](texts)
				others = append(others, answers...)
				return err
			})
		})
	}
	if node == "" || node == q.self {
		all, err = q.own(ctx, query)
	}
	asking.Wait()
	return append(all, others...), missing, err
}

// answer implements cluster.Answer.
func (q question[Q, A]) answer(ctx context.Context, query string) ([]string, error) {
	var parsed Q
	if err := json.Unmarshal([]byte(query), &parsed); err != nil {
		return nil, err
	}
	found, err := q.own(ctx, parsed)
	texts := make([]string, len(found))
	for i := range found {
		texts[i] = string(encode(found[i]))
	}
	return texts, err
}

// encode returns v as JSON. It panics if v cannot be encoded.
func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

func decode[A any](texts []string) ([]A, error) {
	all := make([]A, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal([]byte(text), &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}
