package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	"gopush/internal/testkit/server"
)

// removeMapperLog empties the page of the mapper, the script that translates WebDriver BiDi for
// Chromium. The mapper runs in a tab of its own, and shows every command and event there. Drawing
// that log would take a third of the browser's processor time. WebDriver BiDi cannot reach the
// tab, so the function uses the DevTools protocol at addr.
func removeMapperLog(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), browserTimeout)
	defer cancel()
	list, err := server.Get(ctx, http.DefaultClient, "http://"+addr+"/json/list")
	if err != nil {
		return err
	}
	var targets []struct{ Title, WebSocketDebuggerURL string }
	if err := json.Unmarshal([]byte(list), &targets); err != nil {
		return fmt.Errorf("list the browser's tabs: %w", err)
	}
	for _, target := range targets {
		if strings.Contains(target.Title, "Mapper") {
			return evaluateWithDevTools(ctx, target.WebSocketDebuggerURL, "document.body.remove()")
		}
	}
	return nil
}

// evaluateWithDevTools runs a script in the tab that has the given DevTools URL.
func evaluateWithDevTools(ctx context.Context, url, script string) error {
	c, _, err := websocket.Dial(ctx, url, nil)
	if err != nil {
		return err
	}
	defer c.CloseNow()
	if err := wsjson.Write(ctx, c, jsonObject{"id": 1, "method": "Runtime.evaluate", "params": jsonObject{"expression": script}}); err != nil {
		return err
	}
	_, _, err = c.Read(ctx)
	return err
}
