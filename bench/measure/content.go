package measure

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
)

// Content says what fills a payload.
type Content string

// The contents. A server that validates or escapes JSON needs more time for the last two.
const (
	Plain   Content = "plain"   // a string of one repeated letter; also the zero value
	English Content = "english" // an object with a list of comments, as JSON.stringify writes it
	Chinese Content = "chinese" // the same with Chinese text in UTF-8
)

// MinSize returns the size in bytes of the smallest payload with the content.
func (c Content) MinSize() int {
	if c.words() == nil {
		return MinPayload
	}
	return MinDocument
}

// words returns the vocabulary of the comments, with the spaces that the language needs.
func (c Content) words() []string {
	switch c {
	case English:
		return strings.SplitAfter(`the order has left our warehouse and should arrive on Tuesday, but we couldn't confirm `+
			`your address. Please check whether this invoice matches what you were quoted for \"express\" delivery.\nThanks!`, " ")
	case Chinese:
		return strings.Fields(`您的 订单 已经 离开 仓库 ， 预计 星期二 送达 但是 我们 无法 确认 收货 地址 。 ` +
			`请 检查 这张 发票 是否 与 “加急” 配送 的 报价 一致 。\n 谢谢`)
	}
	return nil
}

// newPayload returns a payload of size bytes, which must be at least c.MinSize(). Call stamp to
// fill in its fields.
func (c Content) newPayload(size int) []byte {
	words := c.words()
	if words == nil {
		return newPayload(size)
	}

	p := fmt.Appendf(nil, `%s%s,"comments":[`, objectStart, newPayload(MinPayload))
	putDigits(stampAndRest(p)[sizeOffset:][:sizeDigits], int64(size))

	const last, end = `],"cursor":"`, `"}`
	random := rand.New(rand.NewPCG(1, 1))
	for {
		longer := append(appendComment(p, words, random), ',')
		if len(longer)+len(last+end) > size {
			break
		}
		p = longer
	}
	p = append(bytes.TrimSuffix(p, []byte(",")), last...)
	p = append(p, bytes.Repeat([]byte("x"), size-len(p)-len(end))...)
	return append(p, end...)
}

// appendComment appends an object of about 300 bytes, half of which are text.
func appendComment(dst []byte, words []string, random *rand.Rand) []byte {
	var text strings.Builder
	for range 10 + random.IntN(35) {
		text.WriteString(words[random.IntN(len(words))])
	}
	const format = `{"id":%d,"author":{"name":"user%d","verified":%t},"created":"2026-03-14T09:%02d:00Z","text":"%s","tags":["shop","support"],"parent":null}`
	return fmt.Appendf(dst, format, random.Uint32(), random.IntN(10_000), random.IntN(2) == 0, random.IntN(60), &text)
}
