package pemtext_test

import (
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/base/pemtext"
)

func TestDecode(t *testing.T) {
	t.Parallel()
	content := strings.Repeat("a key", 30)
	plain := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: []byte(content)}))
	withHeader := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Headers: map[string]string{"DEK-Info": "x"}, Bytes: []byte(content)}))
	for name, tt := range map[string]struct {
		text            string
		blocks, damaged int
	}{
		"plain":              {plain, 1, 0},
		"with a header":      {withHeader, 1, 0},
		"Windows":            {strings.ReplaceAll("\ufeff"+plain+"\ufeff"+plain, "\n", "\r\n"), 2, 0},
		"indented":           {"  " + strings.ReplaceAll(plain, "\n", "\n  "), 1, 0},
		"one line":           {strings.ReplaceAll(plain+plain, "\n", " "), 2, 0},
		"no line ends":       {strings.ReplaceAll(plain+plain, "\n", ""), 2, 0},
		"escaped and quoted": {fmt.Sprintf("%q", plain), 1, 0},
		"cut off":            {plain[:80] + plain, 1, 1},
		"not base64":         {strings.Replace(plain, "\n", "\n?", 1), 0, 1},
		"no PEM":             {content, 0, 0},
	} {
		blocks, damaged := pemtext.Decode(tt.text)
		if len(blocks) != tt.blocks || damaged != tt.damaged {
			t.Errorf("%s: %d blocks and %d damaged ones, want %d and %d", name, len(blocks), damaged, tt.blocks, tt.damaged)
		}
		for _, block := range blocks {
			if string(block.Bytes) != content {
				t.Errorf("%s: a block has %q, want %q", name, block.Bytes, content)
			}
		}
	}
}
