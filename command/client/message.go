package client

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/nats-io/nats.go"

	"shoal/command/console"
)

// checkSubject returns an error if subject is invalid. Only subscriptions allow wildcards.
func checkSubject(subject string, wildcards bool) error {
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		switch {
		case token == "":
			return fmt.Errorf("%q is not a subject: a token between its dots is empty", subject)
		case strings.ContainsAny(token, " \t\r\n"):
			return fmt.Errorf("%q is not a subject: it contains a space", subject)
		case !wildcards && (token == "*" || token == ">"):
			return fmt.Errorf("%q has wildcards, which are allowed only in subscriptions", subject)
		case token == ">" && i < len(tokens)-1:
			return fmt.Errorf("%q is not a subject: > can only be its last token", subject)
		}
	}
	return nil
}

// checkQueue returns an error if queue is not a valid queue group name.
func checkQueue(queue string) error {
	if strings.ContainsAny(queue, " \t\r\n") {
		return fmt.Errorf("--queue: %q contains a space", queue)
	}
	return nil
}

// parseHeaders reads the values of -H, each "key:value".
func parseHeaders(lines []string) (nats.Header, error) {
	if len(lines) == 0 {
		return nil, nil
	}
	header := nats.Header{}
	for _, line := range lines {
		key, value, ok := strings.Cut(line, ":")
		key = strings.TrimSpace(key)
		if !ok || key == "" || strings.ContainsAny(line, "\r\n") {
			return nil, fmt.Errorf("-H: %q is not a header, write key:value", line)
		}
		header.Add(key, strings.TrimSpace(value))
	}
	return header, nil
}

// body returns the payload from the first of args. It reads standard input if the argument is "-", or if it
// is missing and standard input is not a terminal.
func (c *client) body(nc *nats.Conn, args []string) ([]byte, error) {
	if len(args) > 0 && args[0] != "-" {
		return []byte(args[0]), nil
	}
	if len(args) == 0 && console.IsTerminal(c.In) {
		return nil, nil
	}
	limit := nc.MaxPayload()
	data, err := io.ReadAll(io.LimitReader(c.In, limit+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read standard input: %w", console.Cause(err))
	}
	if int64(len(data)) > limit {
		return nil, fmt.Errorf("standard input is longer than the %d bytes that the server allows", limit)
	}
	return data, nil
}

// publishError explains why nats.go rejected a message.
func publishError(nc *nats.Conn, msg *nats.Msg, err error) error {
	switch {
	case errors.Is(err, nats.ErrMaxPayload):
		return fmt.Errorf("the message has %d bytes with its headers, the server allows %d", msg.Size()-len(msg.Subject)-len(msg.Reply), nc.MaxPayload())
	case errors.Is(err, nats.ErrHeadersNotSupported):
		return errors.New("-H: this server does not support headers")
	}
	return natsError(err)
}
