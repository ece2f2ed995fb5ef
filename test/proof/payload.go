package proof

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// payloadOf returns the payload of the push with the given number to a key. The payload begins with
// the key and the number and depends only on the arguments, so any changed byte is detected. It
// contains no character that JSON or HTTP would escape.
func payloadOf(seed uint64, key, number int) string {
	rng := rand.New(rand.NewPCG(seed, uint64(key)<<32+uint64(number)))
	size := rng.IntN(60)
	switch rng.IntN(200) {
	case 0:
		size = 20_000 + rng.IntN(20_000)
	case 1, 2, 3, 4, 5, 6, 7, 8, 9, 10:
		size = 1_000 + rng.IntN(3_000)
	}
	b := fmt.Appendf(nil, "%d:%d:", key, number)
	for range size {
		b = append(b, 'a'+byte(rng.Uint32()%26))
	}
	return string(b)
}

// parsePayload returns the key and the push number with which a payload begins.
func parsePayload(text string) (key, number int, ok bool) {
	first, rest, ok1 := strings.Cut(text, ":")
	second, _, ok2 := strings.Cut(rest, ":")
	key, err1 := strconv.Atoi(first)
	number, err2 := strconv.Atoi(second)
	return key, number, ok1 && ok2 && err1 == nil && err2 == nil
}
