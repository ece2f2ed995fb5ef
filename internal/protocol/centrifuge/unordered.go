package centrifuge

import "gopush/internal/gateway"

var _ gateway.Unordered = (*Protocol)(nil)

// AnswersInAnyOrder implements gateway.Unordered. Each answer has the ID of its command.
func (*Protocol) AnswersInAnyOrder() {}
