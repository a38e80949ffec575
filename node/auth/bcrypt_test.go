package auth

import (
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

// TestIsHashOf compares isHashOf with package bcrypt.
func TestIsHashOf(t *testing.T) {
	long := strings.Repeat("z", 72) // the most that bcrypt uses
	for i, password := range []string{"", "p", "pässword", "with\x00zero", strings.Repeat("x", 56), long} {
		made, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost+i%2)
		if err != nil {
			t.Fatal(err)
		}
		hash := string(made)
		end := len(hash) - 1
		for _, tt := range []struct{ hash, password string }{
			{hash, password},
			{"$2b$" + hash[4:], password},
			{"$2y$" + hash[4:], password},
			{hash, password + "x"},
			{hash, "other"},
			{hash[:end] + string(hash[end]^1), password},
			{hash[:saltOffset] + "!" + hash[saltOffset+1:], password},
			{hash[:end], password},
			{"$2a$10$", password},
		} {
			want := bcrypt.CompareHashAndPassword([]byte(tt.hash), []byte(tt.password)) == nil
			if got := isHashOf(tt.hash, tt.password, []int{suspectBatch, hashBatch}[i%2]); got != want {
				t.Errorf("%q is a hash of %q: %t, want %t", tt.hash, tt.password, got, want)
			}
		}
	}
}
