// Package script plays scripted protocol conversations against a broker and compares the responses
// of different brokers.
//
//	scripts, err := script.ReadFile("testdata/scripts/pub.txt")
//	want, err := scripts[0].Play(oracle, script.Whole)
//	got, err := scripts[0].Play(shoal, script.Bytewise(seed))
//	diff := want.Diff(got)
//
// Start reading at play.go.
//
// # Script format
//
// Each script in a file begins with a line "=== name". These lines configure it:
//
//	# text            is a comment
//	server key=value  sets server options; see package broker
//	| text            adds a line to the server's config file, and expands @nkey(name) in it
//	config FILE       adds FILE, from the script's directory, to the config file
//	pool A B ...      collects the messages of these connections in one sorted list
//	differs reason    marks a deliberate difference; "A<shoal" lines give shoal's responses
//	option word...    sets the options below
//
// The options are:
//
//	unordered  consecutive messages on a connection may arrive in any order
//	anysid     messages may carry any subscription ID
//	pings      the server's periodic PINGs are recorded
//	timed      the script waits for a server timer, so the timeout is longer
//	manual     -update does not change the script
//	torn       nats-server responds differently if the input is split
//	free       any op may arrive during a sync
//	settled    only the second PONG of a sync is recorded, so no op can race with a PONG
//
// These lines are the steps:
//
//	open A                  connects a client, as does any line that names a new connection
//	socket R                connects to the cluster port; the server needs a cluster_name
//	peer R key=value        connects to the cluster port and performs the handshake of a server
//	                        named R, with extra INFO fields; the handshake needs no expectations
//	A> bytes                sends bytes, with the escapes of [unescape]
//	every 10ms 5x A> bytes  sends five times at that interval
//	eof A                   closes the sending half
//	close A                 closes the connection
//	sync                    exchanges PING and PONG twice on all open connections, so that
//	                        nothing is in flight; every script ends with an implicit sync
//	A< op                   expects op to arrive next
//	A< 3x op                expects op three times; \# in op is the number of the repetition
//	pool< 5                 expects five more messages in the pool
//
// Sent bytes may contain placeholders:
//
//	@nkey(alice)  alice's public key
//	@sig(alice)   the nonce of the first INFO, signed with alice's private key
//	@reply(1)     the first reply subject that the server generated for a service
//	@ID           the server's ID, on the cluster port only
//
// An op is a line or message from the server without its final CRLF, or <EOF> for the end of the
// connection. An INFO shows only the fields that differ from the defaults. The first INFO of a
// connection needs no expectation.
package script
