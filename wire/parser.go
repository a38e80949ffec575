package wire

import "bytes"

// Role identifies the sender of a [Parser]'s input, which determines the valid verbs.
type Role uint8

const (
	// FromClient is traffic from a client to its server.
	FromClient Role = iota
	// FromRoute is traffic between the servers of a cluster.
	FromRoute
	// FromServer is traffic from a server to a client.
	FromServer
)

// DefaultMaxControlLine is the default limit, in bytes, for the arguments of a client's line.
const DefaultMaxControlLine = 4096

// defaultControlLine holds the default limit for each role. Routes and servers need more than clients: they
// add an account, queue groups or a subscription ID to a client's line, and the INFO of a large cluster is
// longer still.
var defaultControlLine = [...]int{
	FromClient: DefaultMaxControlLine,
	FromRoute:  16 * DefaultMaxControlLine,
	FromServer: 256 * DefaultMaxControlLine,
}

// maxPadding limits the parts of a line that MaxControlLine does not count: the whitespace between a verb and
// its arguments, and any bytes after PING, PONG and +OK.
const maxPadding = 64 << 10

// Parser splits a byte stream into operations. The caller owns the buffer, and passes the unparsed part to
// [Parser.Next] again when more input has arrived. The zero value parses client input without headers.
type Parser struct {
	// Role is fixed for the life of a connection.
	Role Role
	// Headers permits HPUB. Without it, HPUB fails before its payload is read.
	Headers bool
	// DedicatedAccount is set on a route that carries a single account, whose operations then
	// do not name it.
	DedicatedAccount []byte
	// MaxControlLine limits the arguments of a line in bytes; 0 is [DefaultMaxControlLine] for
	// clients, 16 times as much for routes, and 256 times as much for servers.
	MaxControlLine int
	// MaxPayload limits the size of a message in bytes, headers included; 0 is no limit.
	MaxPayload int

	// Op is the operation that the last call of Next found.
	Op Op

	verb    Verb     // verb of the incomplete operation at the start of the buffer, if known
	start   int      // length of its verb and the following whitespace, as far as scanned
	scanned int      // number of its bytes already searched for a line ending
	want    int      // its total length in bytes, if known
	args    [][]byte // scratch for the tokens of a line
}

// Next reads the operation at the start of b into p.Op and returns its length in bytes. It returns
// 0 if b holds no complete operation: then the next call must begin with the same bytes, followed
// by more. An error, which is always an [*Error], is final.
func (p *Parser) Next(b []byte) (int, error) {
	// Resume one byte before the end of the message: if the CR is missing, the error is already certain.
	if len(b) < p.want-1 || len(b) == 0 {
		return 0, nil
	}
	switch {
	case p.verb != None:
		// The previous call found an incomplete operation, which next resumes.
	case len(b) > 4 && b[0] == 'P' && b[1] == 'U' && b[2] == 'B' && b[3] == ' ' && p.Role == FromClient:
		if n := p.fastPub(b, 4, Pub); n != 0 {
			return n, nil
		}
	case len(b) > 5 && b[0] == 'R' && b[1] == 'M' && b[2] == 'S' && b[3] == 'G' && b[4] == ' ' &&
		p.Role == FromRoute && p.DedicatedAccount == nil:
		if n := p.fastPub(b, 5, RMsg); n != 0 {
			return n, nil
		}
	}
	n, err := p.next(b)
	if n != 0 || err != nil {
		p.verb, p.start, p.scanned, p.want = None, 0, 0, 0
	}
	return n, err
}

// Reset discards the state of an incomplete operation, so that the parser can serve another stream. Parsing
// the same bytes again restores the state.
func (p *Parser) Reset() { p.verb, p.scanned, p.want = None, 0, 0 }

// Want returns the length in bytes of the operation that the last call of Next found incomplete,
// its payload and line ends included, or 0 if that is not known yet.
func (p *Parser) Want() int { return p.want }

// fastPub parses a complete PUB or RMSG in the canonical form that client libraries write. It needs only a
// few searches, which the standard library vectorizes. It returns 0 for any other input, which next handles.
func (p *Parser) fastPub(b []byte, start int, verb Verb) int {
	rest := b[start:]
	lf := bytes.IndexByte(rest, '\n')
	if lf < 2 || lf-1 > p.maxControlLine() || rest[lf-1] != '\r' {
		return 0
	}
	args := rest[:lf-1]
	tail := args
	var account []byte
	if verb == RMsg {
		sp := bytes.IndexByte(tail, ' ')
		if sp <= 0 {
			return 0
		}
		account, tail = tail[:sp], tail[sp+1:]
	}
	sp := bytes.IndexByte(tail, ' ')
	if sp <= 0 {
		return 0
	}
	subject, sizeText := tail[:sp], tail[sp+1:]
	var reply []byte
	if last := bytes.LastIndexByte(sizeText, ' '); last >= 0 {
		reply, sizeText = sizeText[:last], sizeText[last+1:]
		if len(reply) == 0 || bytes.IndexByte(reply, ' ') >= 0 {
			return 0
		}
	}
	size, ok := parseSize(sizeText)
	end := lf + 1 + size
	if !ok || end+2 > len(rest) || rest[end] != '\r' || rest[end+1] != '\n' ||
		p.MaxPayload > 0 && size > p.MaxPayload || bytes.IndexByte(args, '\t') >= 0 ||
		verb == Pub && bytes.IndexByte(args, '\r') >= 0 {
		return 0
	}
	op := &p.Op
	op.Verb = verb
	op.Arg = args
	op.Origin = nil
	op.Account = account
	op.Subject = subject
	op.Reply = reply
	op.SID = nil
	op.Queue = nil
	op.Queues = nil
	op.Max = 0
	op.SizeText = sizeText
	op.HeaderText = nil
	op.HeaderLen = 0
	op.Payload = rest[lf+1 : end]
	op.Tail = rest[len(args)-len(tail)+sp+1 : end+2]
	return start + end + 2
}

func (p *Parser) next(b []byte) (int, error) {
	if p.verb == None {
		verb, n, ok := p.matchVerb(b)
		if !ok {
			return 0, errUnknownOp
		}
		if verb == None {
			return 0, nil
		}
		p.verb, p.start, p.scanned = verb, n, n
	}
	switch p.verb {
	case Ping, Pong, OK:
		return p.skipLine(b)
	}
	start := p.start
	for start < len(b) && isBlank(b[start]) {
		start++
	}
	p.start = start
	if start-len(verbNames[p.verb]) > maxPadding {
		return 0, errControlLine
	}
	// The first byte after the whitespace always belongs to the arguments, even if it is a line ending.
	p.scanned = max(p.scanned, start+1)
	if p.scanned >= len(b) {
		return 0, nil
	}
	lf := bytes.IndexByte(b[p.scanned:], '\n')
	if lf < 0 {
		p.scanned = len(b)
		if len(b)-start > p.maxControlLine()+1 || // the last byte may be the CR of the line end
			len(b)-start > p.maxControlLine() && b[len(b)-1] != '\r' {
			return 0, errControlLine
		}
		return 0, nil
	}
	lf += p.scanned
	args := b[start:lf]
	crlf := args[len(args)-1] == '\r'
	if crlf {
		args = args[:len(args)-1]
	}
	if len(args) > p.maxControlLine() {
		return 0, errControlLine
	}
	p.Op = Op{Verb: p.verb, Arg: args}
	if isMessage(p.verb) {
		return p.message(b, args, lf+1, crlf)
	}
	if err := p.lineArgs(args); err != nil {
		return 0, err
	}
	return lf + 1, nil
}

// skipLine parses PING, PONG and +OK, and ignores the rest of the line.
func (p *Parser) skipLine(b []byte) (int, error) {
	lf := bytes.IndexByte(b[p.scanned:], '\n')
	end := len(b)
	if lf >= 0 {
		end = p.scanned + lf
	}
	if end-p.start > maxPadding {
		return 0, errControlLine
	}
	if lf < 0 {
		p.scanned = end
		return 0, nil
	}
	p.Op = Op{Verb: p.verb}
	return end + 1, nil
}

// message parses a message whose payload begins at b[body].
func (p *Parser) message(b, args []byte, body int, crlf bool) (int, error) {
	op := &p.Op
	if op.Verb == HPub && !p.Headers {
		return 0, badArguments(op.Verb, args, "headers are not supported on this connection")
	}
	size, err := p.messageArgs(args, crlf)
	if err != nil {
		return 0, err
	}
	if p.MaxPayload > 0 && size > p.MaxPayload {
		return 0, errMaxPayload
	}
	end := body + size
	p.want = end + 2
	if len(b) > end && b[end] != '\r' || len(b) > end+1 && b[end+1] != '\n' {
		return 0, errTerminator
	}
	if len(b) < end+2 {
		return 0, nil
	}
	op.Payload = b[body:end]
	if op.Tail != nil {
		// messageArgs found the start of the tail. Extend it through the payload's CRLF.
		tail := body - len("\r\n") - len(op.Tail)
		op.Tail = b[tail : end+2]
	}
	return end + 2, nil
}

func (p *Parser) maxControlLine() int {
	if p.MaxControlLine > 0 {
		return p.MaxControlLine
	}
	return defaultControlLine[p.Role]
}
