package subjects

import "sync/atomic"

// Stamp is the version of a match result, for cache validation. The zero Stamp is never fresh.
type Stamp uint64

// generations counts the changes to an index. The counters are sharded by the first token of the subject.
type generations struct {
	first    [1 << generationBits]atomic.Uint64 // by hash of a first token
	wildcard atomic.Uint64                      // for patterns whose first token is a wildcard
}

const generationBits = 6

// bump records a change to the subscribers of subject.
func (g *generations) bump(subject string) {
	token, _, _ := cut(subject)
	if token == "*" || token == ">" {
		g.wildcard.Add(1)
	} else {
		g.first[generationOf(token)].Add(1)
	}
}

func (g *generations) stamp(subject string) Stamp {
	token, _, _ := cut(subject)
	return g.current(generationOf(token))
}

func (g *generations) fresh(s Stamp) bool {
	return s == g.current(uint64(s)%(1<<generationBits))
}

// current returns the stamp of the subjects that use first[i]. Both counters only grow, so their sum changes
// whenever either does. Adding 1 avoids the zero Stamp.
func (g *generations) current(i uint64) Stamp {
	return Stamp((1+g.first[i].Load()+g.wildcard.Load())<<generationBits | i)
}

func generationOf(token string) uint64 { return hash(token) % (1 << generationBits) }
