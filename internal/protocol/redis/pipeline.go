package redis

import (
	"context"

	"gopush/internal/gateway"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/wire/resp"
)

// fillPipeline adds the complete commands at the start of the input to pipeline, until the pipeline
// refuses a command.
func fillPipeline(pipeline *command.Pipeline, in []byte, limits resp.Limits, inline bool) {
	var args [][]byte
	for len(in) > 0 {
		var n int
		var err error
		args, n, err = resp.ParseRequest(args[:0], in, limits, inline)
		if err != nil || n == 0 || len(args) == 0 || !pipeline.Add(args, n) {
			return
		}
		in = in[n:]
	}
}

// runPipeline tells the gateway to run the given pipeline. The pipeline's requests stay in the
// connection's input for now, because a request whose reply exceeds its memory budget must be
// parsed and run again. After the pipeline has run, Session.SkipFinished skips the finished
// requests.
func (p *Protocol) runPipeline(c *client, pipeline *command.Pipeline, do *gateway.Step) {
	do.MaxReply, do.Busy = pipeline.MaxBytes(), p.busyReply
	do.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		return pipeline.Run(ctx, dst), func(gateway.Session) { c.SetPipeline(pipeline) }
	}
	p.requireGrants(pipeline.Grants, false, do)
}
