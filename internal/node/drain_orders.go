package node

import (
	"context"

	"gopush/internal/web"
)

// An operator can control the drain of any node through any other node.

// drainOrder is an operator's command for the drain of a node.
type drainOrder string

const (
	lookAtDrain drainOrder = "view"
	beginDrain  drainOrder = "begin"
	undoDrain   drainOrder = "undo"
)

// drainAnswer is the state of the drain after a drainOrder.
type drainAnswer struct {
	web.DrainView
	Stopping bool `json:"stopping,omitempty"` // undo was refused because the node is stopping
}

// answerOperators registers the question with which nodes pass drain commands to each other. Call
// it before the cluster runs.
func (d *drain) answerOperators() {
	d.ask = cluster.NewQuestion(d.n.cluster, nodeName(d.n.cfg.Load()), "drain", func(_ context.Context, order drainOrder) ([]drainAnswer, error) {
		stopping := false
		switch order {
		case beginDrain:
			d.start()
		case undoDrain:
			stopping = !d.undo()
		}
		return []drainAnswer{{d.View(), stopping}}, nil
	})
}

// Begin implements web.Drain.
func (d *drain) Begin(ctx context.Context, node string) (web.DrainView, error) {
	return d.order(ctx, node, beginDrain)
}

// Undo implements web.Drain.
func (d *drain) Undo(ctx context.Context, node string) (web.DrainView, error) {
	return d.order(ctx, node, undoDrain)
}

// Look implements web.Drain.
func (d *drain) Look(ctx context.Context, node string) (web.DrainView, error) {
	return d.order(ctx, node, lookAtDrain)
}

func (d *drain) order(ctx context.Context, node string, order drainOrder) (web.DrainView, error) {
	if node == "" {
		node = nodeName(d.n.cfg.Load())
	}
	answers, missing, err := d.ask.Ask(ctx, node, order)
	switch {
	case err != nil:
		return web.DrainView{}, err
	case len(missing) > 0:
		return web.DrainView{}, web.ErrSilentNode(node)
	case len(answers) == 0:
		return web.DrainView{}, web.ErrUnknownNode
	case answers[0].Stopping:
		return web.DrainView{}, web.ErrStopping
	}
	return answers[0].DrainView, nil
}
