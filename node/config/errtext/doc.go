// Package errtext helps an error to speak of what the user typed: it suggests a name, and masks a password.
//
//	errtext.Nearest("prot", []string{"host", "port"}) // port
//	errtext.RedactURL("nats://user:secret@host")      // "nats://xxxxx@host"
//
// Start with nearest.go.
package errtext
