package interest

import "hash/fnv"

// Scope selects the accounts whose interest and messages a route carries.
type Scope struct {
	Account string `state:"1"` // the only account of a dedicated route, or empty
	Index   int    `state:"2"` // the route's index in a pool, and the sender's pool size; Size 0 means no pool
	Size    int    `state:"3"`
	Except  string `state:"4"` // an account that is left out of the pool because it has a dedicated route
}

// Includes reports whether the route carries an account.
func (s Scope) Includes(account string) bool {
	switch {
	case s.Account != "":
		return account == s.Account
	case s.Size == 0:
		return true
	case account == s.Except:
		return false
	}
	return accountIndex(account, s.Size) == s.Index
}

// IsDedicated reports whether the route carries only one account. Its operations then omit the account.
func (s Scope) IsDedicated() bool { return s.Account != "" }

// accountIndex returns the index of the route that carries an account in a pool of the given size.
func accountIndex(account string, size int) int {
	h := fnv.New32a()
	h.Write([]byte(account))
	return int(h.Sum32() % uint32(size))
}
