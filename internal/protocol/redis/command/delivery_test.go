package command_test

import (
	"testing"

	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
)

func TestDeliveries(t *testing.T) {
	m := message.Message{Key: "a b", ID: 17000000000000004, Prev: 8, Payload: []byte(` {"a": 1}`)}
	fields := message.Message{Key: "k", ID: 17000000000000004, Form: message.Fields, Payload: []byte("*4\r\n$1\r\nb\r\n$1\r\n1\r\n$1\r\na\r\n$0\r\n\r\n")}
	const id, elements = "|1\r\n+id\r\n$15\r\n1700000000000-4\r\n", "$3\r\na b\r\n$9\r\n {\"a\": 1}\r\n"
	for _, tt := range []struct {
		name string
		d    command.MessageFormat
		m    *message.Message
		want string
	}{
		{"RESP2", 0, &m, "*3\r\n$7\r\nmessage\r\n" + elements},
		{"shard", command.ToShard, &m, "*3\r\n$8\r\nsmessage\r\n" + elements},
		{"RESP3", command.AsPush, &m, ">3\r\n$7\r\nmessage\r\n" + elements},
		{"RESP3, shard", command.AsPush | command.ToShard, &m, ">3\r\n$8\r\nsmessage\r\n" + elements},
		{"with ID", command.AsPush | command.WithID, &m, id + ">3\r\n$7\r\nmessage\r\n" + elements},
		{"with ID but RESP2", command.WithID, &m, "*3\r\n$7\r\nmessage\r\n" + elements},
		{"fields", 0, &fields, "*3\r\n$7\r\nmessage\r\n$1\r\nk\r\n$16\r\n{\"b\":\"1\",\"a\":\"\"}\r\n"},
		{"pattern", command.ToPattern, &m, "*4\r\n$8\r\npmessage\r\n$2\r\na*\r\n" + elements},
		{"RESP3, pattern", command.AsPush | command.ToPattern, &m, ">4\r\n$8\r\npmessage\r\n$2\r\na*\r\n" + elements},
		{"pattern with ID", command.AsPush | command.WithID | command.ToPattern, &m, id + ">4\r\n$8\r\npmessage\r\n$2\r\na*\r\n" + elements},
	} {
		if got := tt.d.Append([]byte("before"), "a*", tt.m); string(got) != "before"+tt.want {
			t.Errorf("%s: %q, want %q after %q", tt.name, got, tt.want, "before")
		}
		dst := make([]byte, 0, 1000)
		if allocs := testing.AllocsPerRun(100, func() { tt.d.Append(dst, "a*", tt.m) }); allocs != 0 {
			t.Errorf("%s: %v allocations, want 0", tt.name, allocs)
		}
	}
}
