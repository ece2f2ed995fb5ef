package cluster

import (
	"context"
	"encoding/json"
	"sync"
	"time"
)

// answerTimeout is how long the other nodes have to answer a Question.
const answerTimeout = time.Second

// A Question lets one node query all nodes, for example on behalf of an operator. Each node answers
// for itself. Queries (Q) and answers (A) travel between nodes as JSON, so their fields must stay
// compatible with other versions.
type Question[Q, A any] struct {
	cluster     *Cluster // nil on a single node
	self        string
	topic       string
	answerLocal func(context.Context, Q) ([]A, error)
}

// NewQuestion returns a Question that the function answerLocal answers for this node. The topic
// identifies the question between nodes. The argument "self" is the name of this node. If c is nil,
// there are no other nodes. Call NewQuestion before the cluster runs.
func NewQuestion[Q, A any](c *Cluster, self, topic string, answerLocal func(context.Context, Q) ([]A, error)) Question[Q, A] {
	q := Question[Q, A]{c, self, topic, answerLocal}
	if c != nil {
		c.HandleInquiry(topic, q.answerRemote)
	}
	return q
}

// Ask sends query to the named node, or to all nodes if node is empty. It returns their answers in
// no particular order, and the names of the nodes that failed or did not answer within a second.
// Only a failure on this node is returned as an error.
func (q Question[Q, A]) Ask(ctx context.Context, node string, query Q) (all []A, missing []string, err error) {
	var remote []A
	var wg sync.WaitGroup
	if q.cluster != nil && node != q.self {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			missing = q.cluster.Inquire(ctx, node, q.topic, mustEncodeJSON(query), func(texts []string) error {
				answers, err := decodeAnswers[A](texts)
				remote = append(remote, answers...)
				return err
			})
		})
	}
	if node == "" || node == q.self {
		all, err = q.answerLocal(ctx, query)
	}
	wg.Wait()
	return append(all, remote...), missing, err
}

// answerRemote answers a query that another node has sent.
func (q Question[Q, A]) answerRemote(ctx context.Context, query string) ([]string, error) {
	var parsed Q
	if err := json.Unmarshal([]byte(query), &parsed); err != nil {
		return nil, err
	}
	answers, err := q.answerLocal(ctx, parsed)
	texts := make([]string, len(answers))
	for i := range answers {
		texts[i] = mustEncodeJSON(answers[i])
	}
	return texts, err
}

// mustEncodeJSON returns v as JSON. It panics if v cannot be encoded.
func mustEncodeJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func decodeAnswers[A any](texts []string) ([]A, error) {
	all := make([]A, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal([]byte(text), &all[i]); err != nil {
			return nil, err
		}
	}
	return all, nil
}
