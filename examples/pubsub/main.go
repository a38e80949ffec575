// Pubsub subscribes with a wildcard, publishes three messages and prints the two that match.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

func main() {
	nc, err := nats.Connect(cmp.Or(os.Getenv("NATS_URL"), nats.DefaultURL))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()

	// Subscribe first: the server does not store messages. A * matches one token of the subject.
	sub, err := nc.SubscribeSync("orders.*")
	if err != nil {
		log.Fatal(err)
	}
	for _, subject := range []string{"orders.new", "invoices.new", "orders.paid"} {
		if err := nc.Publish(subject, []byte("order 42")); err != nil {
			log.Fatal(err)
		}
	}
	for range 2 {
		msg, err := sub.NextMsg(5 * time.Second)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %s\n", msg.Subject, msg.Data)
	}
}
