package migrate

import "sort"

// seqSet is a set of sequences, stored as ascending ranges.
type seqSet []seqRange

type seqRange struct{ first, last uint64 }

// add inserts a sequence above all others.
func (s *seqSet) add(seq uint64) {
	if n := len(*s); n > 0 && (*s)[n-1].last+1 == seq {
		(*s)[n-1].last = seq
	} else {
		*s = append(*s, seqRange{seq, seq})
	}
}

func (s seqSet) search(seq uint64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].last >= seq })
}

func (s seqSet) has(seq uint64) bool {
	i := s.search(seq)
	return i < len(s) && s[i].first <= seq
}

func (s *seqSet) removeBelow(seq uint64) {
	if *s = (*s)[s.search(seq):]; len(*s) > 0 {
		(*s)[0].first = max((*s)[0].first, seq)
	}
}

// without returns the sequences that are not in other.
func (s seqSet) without(other seqSet) (list []uint64) {
	for _, r := range s {
		for seq := r.first; seq <= r.last; seq++ {
			if !other.has(seq) {
				list = append(list, seq)
			}
		}
	}
	return list
}
