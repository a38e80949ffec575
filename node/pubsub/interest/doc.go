// Package interest counts the subscriptions of a server's clients and announces them to its peers.
//
//	table.Attach(conn, scope) // sends all interest, and later every change
//	table.Add(topic, 1)
//	table.Announce()
//
// Subscribing and unsubscribing only change a count. The reader that made the change announces it before it sends
// messages or acknowledgements, so a reply cannot overtake the interest in it. All peers see the changes in the same
// order. An inbox that comes and goes within one read is never announced. A line states the current interest, not a
// difference: for a queue group it has the number of members.
//
// Start with table.go.
package interest
