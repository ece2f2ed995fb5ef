package width

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"iter"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// sdkRows returns the main calls of the three SDKs. The names of the Go calls are cases of callGo.
func sdkRows() (all []row) {
	for _, c := range []struct{ bare, golang, js, python string }{
		{`POST /v1/push/out "<<100,$text>>"`, `Push <<100,$text>>`, `g.push("out", "<<100,$text>>")`, `g.push("out", "<<100,$text>>")`},
		{
			`POST /v1/push {"messages":[<<1000,{"key":"out","payload":"$text"}>>]}`, `PushAll <<1000 $text>>`,
			`g.pushBatch(Array($scaled(1000)).fill({key: "out", data: "$text"}))`, `g.push_batch([{"key": "out", "data": "$text"}] * $scaled(1000))`,
		},
		{`GET /v1/keys/page/messages?limit=1000`, `Messages page`, `g.messages("page", {limit: 1000})`, `g.messages("page", limit=1000)`},
		{`GET /v1/keys/room/inbox?user=u1&limit=1`, `State room`, `g.inbox("room", "u1", {limit: 1})`, `g.inbox("room", "u1", limit=1)`},
		{`POST /v1/keys/page/receipts?user=bare$i`, `MarkRead $i`, `g.markRead("page", "js$i")`, `g.mark_read("page", "python$i")`},
		{`POST /v1/users/u1/unread {"keys":[<<100,"k$j">>]}`, `Unread <<100 k$j>>`, `g.unread("u1", [<<100,"k$j">>])`, `g.unread("u1", [<<100,"k$j">>])`},
		{`POST /v1/users/online {"users":[<<100,"u$j">>]}`, `UsersOnline <<100 u$j>>`, `g.usersOnline([<<100,"u$j">>])`, `g.users_online([<<100,"u$j">>])`},
		{`GET /v1/keys/team/presence?limit=1000`, `Presence team`, `g.presence("team", {limit: 1000})`, `list(g.iter_presence("team"))`},
		{`GET /v1/users/ada/export`, `ExportUser ada`, `drain(g.exportUser("ada"))`, `list(g.export_user("ada"))`},
		{`GET /v1/stream/answer`, `ReadStream answer`, `g.readStream("answer")`, `g.read_stream("answer")`},
		{
			`POST /v1/stream/log [<<1000,"word">>]`, `Write $i <<1000 "word">>`,
			`(await g.createStream("js$i")).writeAll(Array($scaled(1000)).fill("word"))`, `g.create_stream("python$i").write_all(["word"] * $scaled(1000))`,
		},
		{`GET /v1/me`, `SignToken ada`, `g.signToken("ada")`, `g.sign_token("ada")`},
	} {
		method, path, body := splitRequest(c.bare)
		bare := fmt.Sprintf("bare('%s', '%s', '%s')", method, path, body)
		all = append(all,
			row{call: "go: " + c.golang, floor: c.bare},
			row{call: "js: " + c.js, floor: "js: " + bare},
			row{call: "python: " + c.python, floor: "python: " + bare})
	}
	return append(all, row{call: "go: Subscribe $scaled(1000)", floor: "GET /v1/keys/page/messages?limit=1000"})
}

// callGo makes a call of the Go package. The code is the call's name and its arguments.
func (s *site) callGo(code string) action {
	p, ctx, words := s.publisher, testkit.TimeoutContext(s.t), strings.Fields(code)
	name, args := words[0], words[1:]
	return func() (_ string, err error) {
		switch name {
		case "Push":
			_, err = p.PushJSON(ctx, "out", args[0])
		case "PushAll":
			_, err = p.PushAll(ctx, slices.Repeat([]client.Push{{Key: "out", Payload: []byte(args[0])}}, len(args)))
		case "Messages":
			err = drain(p.Messages(ctx, args[0], client.Range{}))
		case "State":
			_, err = p.Inbox(args[0], "u1").State(ctx)
		case "MarkRead":
			_, err = p.MarkRead(ctx, "page", "go"+args[0], "")
		case "Unread":
			_, err = p.Unread(ctx, "u1", args...)
		case "UsersOnline":
			_, err = p.UsersOnline(ctx, args...)
		case "Presence":
			err = drain(p.Presence(ctx, args[0]))
		case "ExportUser":
			_, err = p.ExportUser(ctx, args[0], io.Discard)
		case "ReadStream":
			err = drain(p.ReadStream(ctx, args[0]))
		case "Write":
			err = s.writeStream("go"+args[0], args[1:])
		case "SignToken":
			_, err = p.SignToken(args[0])
		case "Subscribe":
			err = s.receive(args[0])
		default:
			err = fmt.Errorf("unknown call %s", name)
		}
		return "", err
	}
}

func drain[T any](values iter.Seq2[T, error]) error {
	for _, err := range values {
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *site) writeStream(key string, chunks []string) error {
	w, err := s.publisher.CreateStream(testkit.TimeoutContext(s.t), key, client.StreamConfig{})
	if err != nil {
		return err
	}
	for _, chunk := range chunks {
		if _, err := w.Write([]byte(chunk)); err != nil {
			return err
		}
	}
	return w.Close()
}

// receive subscribes to the key "page", and waits for the given number of stored messages.
func (s *site) receive(count string) error {
	left, _ := strconv.Atoi(count)
	err := client.Subscribe(testkit.TimeoutContext(s.t), client.Config{Addr: s.node.Public[0], Key: "page", After: "0"}, func(client.Message) error {
		if left--; left == 0 {
			return io.EOF
		}
		return nil
	})
	if left == 0 {
		return nil
	}
	return err
}

// An interpreter compiles a line of its input, and runs it when the next line comes. It answers
// each line with an empty line, or with an error.
const (
	jsInterpreter = `
import { createInterface } from "node:readline";
import { Gopush } from "../../sdk/js/dist/server/index.js";
const [url, jwtSecret] = process.argv.slice(1);
const g = new Gopush({ url, jwtSecret });
async function bare(method, path, body) {
  const response = await fetch(url + path, { method, body: body || null, headers: { "Content-Type": "application/json" } });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}
async function drain(values) { for await (const _ of values); }
let call;
for await (const line of createInterface({ input: process.stdin })) {
  if (line) call = eval("async () => " + line);
  console.log(line ? "" : await call().then(() => "", (error) => JSON.stringify(String(error))));
}`

	pythonInterpreter = `
import http.client, sys
from gopush import Gopush
g = Gopush(sys.argv[1], jwt_secret=sys.argv[2])
connection = http.client.HTTPConnection(sys.argv[1].removeprefix("http://"))
def bare(method, path, body):
    connection.request(method, path, body.encode(), {"Content-Type": "application/json"})
    response = connection.getresponse()
    text = response.read()
    assert response.status < 300, text
for line in sys.stdin:
    try:
        if line.strip():
            call = eval("lambda: " + line)
        else:
            call()
        print(flush=True)
    except Exception as error:
        print(repr(error), flush=True)`
)

func (s *site) startSDKs() {
	url := s.node.AdminURL("")
	var err error
	if s.publisher, err = client.NewPublisher(client.PublisherConfig{Addr: url, JWTSecret: jwtSecret}); err != nil {
		s.t.Fatal(err)
	}
	testenv.File(s.t, "the JavaScript package", "../../sdk/js/dist/server/index.js")
	s.interpreters = map[string]*bufio.ReadWriter{
		"js":     s.startInterpreter(testenv.Program(s.t, "node"), "--input-type=module", "-e", jsInterpreter, url, jwtSecret),
		"python": s.startInterpreter("../../bin/python/bin/python", "-c", pythonInterpreter, url, jwtSecret),
	}
}

func (s *site) startInterpreter(program string, args ...string) *bufio.ReadWriter {
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), s.env...), os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		s.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = cmd.Wait() }) // The end of the context has killed it.
	return bufio.NewReadWriter(bufio.NewReader(out), bufio.NewWriter(in))
}

func evaluate(interpreter *bufio.ReadWriter, code string) action {
	send := func(line string) error {
		interpreter.WriteString(line + "\n")
		if err := interpreter.Flush(); err != nil {
			return err
		}
		answer, err := interpreter.ReadBytes('\n')
		if len(bytes.TrimSpace(answer)) > 0 {
			return fmt.Errorf("got %s", answer)
		}
		return err
	}
	if err := send(code); err != nil {
		return func() (string, error) { return "", err }
	}
	return func() (string, error) { return "", send("") }
}
