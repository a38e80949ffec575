package pubsub

import (
	"hash/fnv"

	"shoal/node/transport"
)

// Scope says whose interest and messages a connection to a peer carries.
type Scope struct {
	Account     string // the only account, which operations do not name; empty if there may be several
	Index, Size int    // place in a pool, and the size of that as the sender has it; 0 is no pool
	Except      string // an account that has a connection of its own, although the others are in a pool
}

// Includes reports whether the connection is for an account.
func (c Scope) Includes(account string) bool {
	switch {
	case c.Account != "":
		return account == c.Account
	case c.Size == 0:
		return true
	case account == c.Except:
		return false
	}
	return accountIndex(account, c.Size) == c.Index
}

// dedicated reports whether the connection is for one account, which operations do not name.
func (c Scope) dedicated() bool { return c.Account != "" }

// audience is the connections that are told of the same interest, in the same lines.
type audience struct {
	Scope
	routes []*Route
	lines  transport.Buffer
}

// accountIndex returns the number of the connection that carries an account, given the sender's own
// size of the pool.
func accountIndex(account string, size int) int {
	h := fnv.New32a()
	h.Write([]byte(account))
	return int(h.Sum32() % uint32(size))
}
