// Courier plays a courier's shift: a backend, a simulated phone app, and a node that crashes twice.
// Run it with "make courier". The guide docs/start/phone-app.md explains it.
package main

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"
	"time"

	"gopush/client"
	"gopush/examples/lib/node"
)

//go:embed gopush.toml
var nodeSettings []byte

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	screen, notifications := make(chan string, 100), make(chan string, 100)
	expo := httptest.NewServer(pushService(notifications))
	defer expo.Close()

	n, err := node.Start(nodeSettings, fmt.Sprintf(`GOPUSH_PHONE_APP=[{"name":"courier","service":"expo","url":%q}]`, expo.URL))
	if err != nil {
		return err
	}
	defer n.Close()

	gopush, err := client.NewPublisher(n.PublisherConfig())
	if err != nil {
		return err
	}
	backend := &backend{gopush, newDatabase()}
	server := httptest.NewServer(backend.routes())
	defer server.Close()

	s := &shift{node: n, backend: backend, screen: screen, notifications: notifications, phone: &phone{
		nodeURL: "ws://" + n.Public + "/connection/websocket", backendURL: server.URL,
		user: courier, session: backend.db.signIn(courier), device: rand.Text(), screen: screen, shown: map[string]string{},
	}}
	for _, scene := range []func(context.Context) error{s.goOffline, s.missOffers, s.comeBack, s.deliver, s.finish} {
		if err := scene(ctx); err != nil {
			return err
		}
	}
	return nil
}

const courier = "c1"

// shift has a method for each scene of the story.
type shift struct {
	node                  *node.Node
	backend               *backend
	phone                 *phone
	app                   *app
	screen, notifications <-chan string
	offerID               string // the ID of the message that offers the pizza
}

func pizza(state string) order { return order{"17", state, "Pizza to Elm Street 4"} }
func sushi(state string) order { return order{"16", state, "Sushi to Oak Road 9"} }

func (s *shift) goOffline(ctx context.Context) (err error) {
	fmt.Println("The courier opens the app, and gets an offer.")
	if s.app, err = s.phone.startApp(); err != nil {
		return err
	}
	id, err := s.backend.update(ctx, courier, sushi("offered"))
	if err != nil {
		return err
	}
	if err := look(ctx, s.screen, 1); err != nil {
		return err
	}
	if err := s.awaitReceipt(ctx, id); err != nil {
		return err
	}

	fmt.Println("The courier allows notifications, and closes the app.")
	if _, err := s.phone.call("POST", "/phone?app=courier&token=ExponentPushToken[example]"); err != nil {
		return err
	}
	s.app.client.Close()
	return nil
}

func (s *shift) missOffers(ctx context.Context) (err error) {
	fmt.Println("The backend withdraws that offer, and makes another one.")
	if _, err := s.backend.update(ctx, courier, sushi("withdrawn")); err != nil {
		return err
	}
	if s.offerID, err = s.backend.update(ctx, courier, pizza("offered")); err != nil {
		return err
	}
	why, err := s.backend.gopush.Why(ctx, "courier:#"+courier, s.offerID, courier)
	if err != nil {
		return err
	}
	fmt.Printf("  backend   The offer is %s.\n", why.Receipts[0].State)

	fmt.Println("The node is killed, and starts again. The offer's five seconds pass.")
	s.node.Kill()
	if err := s.node.Restart(); err != nil {
		return err
	}
	return look(ctx, s.notifications, 1)
}

func (s *shift) comeBack(ctx context.Context) (err error) {
	fmt.Println("The courier opens the app again, which gets what it has missed.")
	if s.app, err = s.phone.startApp(); err != nil {
		return err
	}
	if err := look(ctx, s.screen, 2); err != nil {
		return err
	}
	return s.awaitReceipt(ctx, s.offerID)
}

func (s *shift) deliver(ctx context.Context) error {
	fmt.Println("The courier accepts the order, and the app joins its chat.")
	if _, err := s.backend.update(ctx, courier, pizza("accepted")); err != nil {
		return err
	}
	if err := look(ctx, s.screen, 1); err != nil {
		return err
	}
	if err := s.app.join("17"); err != nil {
		return err
	}
	if err := s.writeAsCustomer(ctx, "Hello!"); err != nil {
		return err
	}

	fmt.Println("The backend removes the courier from the chat, and the app joins it again.")
	if _, err := s.backend.gopush.RemoveFromKey(ctx, "order:17", courier); err != nil {
		return err
	}
	if err := look(ctx, s.screen, 1); err != nil {
		return err
	}
	if err := s.app.join("17"); err != nil {
		return err
	}
	if err := s.writeAsCustomer(ctx, "Are you there?"); err != nil {
		return err
	}

	fmt.Println("The node is killed again. The backend retries a push, and the app reconnects by itself.")
	s.node.Kill()
	started := make(chan error)
	go func() { started <- s.node.Restart() }()
	if err := errors.Join(s.writeAsCustomer(ctx, "Please ring twice."), <-started); err != nil {
		return err
	}

	fmt.Println("The app sends positions, and then the customer opens the map.")
	for _, position := range []string{`{"lat":52.51,"lon":13.38}`, `{"lat":52.52,"lon":13.41}`} {
		if err := s.app.sendPosition(ctx, "17", position); err != nil {
			return err
		}
	}
	return s.openMap(ctx, "position:17#"+courier)
}

func (s *shift) finish(ctx context.Context) error {
	fmt.Println("The order is delivered.")
	if err := s.backend.finish(ctx, courier, pizza("accepted")); err != nil {
		return err
	}
	if err := look(ctx, s.screen, 2); err != nil {
		return err
	}

	fmt.Println("The backend signs the courier out everywhere.")
	if err := s.backend.signOutEverywhere(ctx, courier); err != nil {
		return err
	}
	return look(ctx, s.screen, 1)
}

// writeAsCustomer pushes a message to the order's chat, and waits until the phone shows it.
func (s *shift) writeAsCustomer(ctx context.Context, text string) error {
	if _, err := s.backend.gopush.PushJSON(ctx, "order:17", map[string]string{"id": rand.Text(), "body": text}); err != nil {
		return err
	}
	return look(ctx, s.screen, 1)
}

// openMap subscribes as the customer, and prints the first position that arrives.
func (s *shift) openMap(ctx context.Context, key string) error {
	token, err := s.backend.gopush.SignToken("ada", client.ForKey(key))
	if err != nil {
		return err
	}
	errEnough := errors.New("one position is enough")
	err = client.Subscribe(ctx, client.Config{Addr: s.node.Public, Key: key, Token: token, After: "0"}, func(m client.Message) error {
		fmt.Printf("  customer  The courier is at %s.\n", m.Payload)
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// awaitReceipt waits until the app has acknowledged an offer, which takes about a second.
func (s *shift) awaitReceipt(ctx context.Context, id string) error {
	for {
		hasSeen, err := s.backend.hasSeen(ctx, courier, id)
		if err != nil {
			return err
		}
		if hasSeen {
			fmt.Println("  backend   The offer is acknowledged.")
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// look prints the next lines that appear on the phone.
func look(ctx context.Context, lines <-chan string, count int) error {
	for range count {
		select {
		case line := <-lines:
			fmt.Println("  phone    ", line)
		case <-ctx.Done():
			return fmt.Errorf("wait for the phone: %w", context.Cause(ctx))
		}
	}
	return nil
}
