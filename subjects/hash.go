package subjects

import "hash/maphash"

// seed is random, so that an attacker cannot choose colliding subjects.
var seed = maphash.MakeSeed()

func hash(s string) uint64 { return maphash.String(seed, s) }
