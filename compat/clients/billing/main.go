// Command billing writes an invoice for every order.
package main

import (
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	nc, err := nats.Connect(os.Getenv("NATS_URL"),
		nats.Name("billing"),
		nats.UserInfo("billing", os.Getenv("NATS_PASSWORD")),
		nats.CustomInboxPrefix("_INBOX_billing"),
		nats.PingInterval(10*time.Second),
		nats.MaxPingsOutstanding(2),
		nats.RetryOnFailedConnect(true),
		nats.MaxReconnects(-1),
		nats.ReconnectWait(time.Second),
		nats.ReconnectJitter(time.Second, time.Second),
		nats.ReconnectBufSize(8<<20),
		nats.LameDuckModeHandler(func(*nats.Conn) { log.Print("the server is about to stop") }),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { log.Printf("disconnected: %v", err) }),
		nats.ReconnectHandler(func(nc *nats.Conn) { log.Printf("connected to %s", nc.ConnectedUrlRedacted()) }),
		nats.ClosedHandler(func(nc *nats.Conn) { log.Fatalf("closed: %v", nc.LastError()) }), // the password was refused twice
	)
	if err != nil {
		log.Fatal(err)
	}

	tax, err := nc.Request("tax", nil, 2*time.Second)
	for err != nil { // nats.ErrNoResponders is returned immediately, nats.ErrTimeout after two seconds
		log.Printf("tax: %v", err)
		time.Sleep(time.Second)
		tax, err = nc.Request("tax", nil, 2*time.Second)
	}

	_, err = nc.QueueSubscribe("orders", "billing", func(order *nats.Msg) {
		if err := nc.Publish("invoices", fmt.Appendf(nil, "%s plus %s", order.Data, tax.Data)); err != nil {
			log.Printf("no invoice for %s: %v", order.Data, err)
		}
	})
	if err != nil {
		log.Fatal(err)
	}

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, os.Interrupt)
	<-stop
	closed := make(chan struct{})
	nc.SetClosedHandler(func(*nats.Conn) { close(closed) })
	if err := nc.Drain(); err != nil { // unsubscribes, finishes pending orders, and closes
		log.Fatal(err)
	}
	<-closed
}
