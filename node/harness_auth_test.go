package node

import (
	"fmt"
	"testing"

	"shoal/node/auth"
)

const authViolation = "-ERR 'Authorization Violation'\r\n"

func login(user, password string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"user":%q,"pass":%q}`+"\r\n", user, password)
}

// connectAs returns the CONNECT of a user with the password "p".
func connectAs(user string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"pedantic":false,"user":%q,"pass":"p","headers":true,"no_responders":true}`+"\r\n", user)
}

// accountPerUser accepts every user into the account of the same name.
type accountPerUser struct{}

func (accountPerUser) Authenticate(c auth.Credentials) (*auth.Identity, error) {
	return &auth.Identity{User: c.User, Account: c.User}, nil
}

func (accountPerUser) Cost(auth.Credentials) auth.Cost { return auth.CostFree }

func (accountPerUser) Anonymous(string) *auth.Identity { return nil }

func (accountPerUser) Challenges() bool { return false }

func (accountPerUser) Renew(id *auth.Identity) *auth.Identity { return id }

// users returns an authenticator for the listed users. The default password is "p".
func users(t testing.TB, list ...auth.User) Authenticator {
	t.Helper()
	for i := range list {
		if list[i].Password == "" {
			list[i].Password = "p"
		}
	}
	return mustUsers(t, auth.Config{Users: list})
}

func mustUsers(t testing.TB, c auth.Config) *auth.Users {
	t.Helper()
	u, err := auth.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// withNoAuthUser returns an authenticator that treats anonymous clients as the named user.
func withNoAuthUser(t testing.TB, name string, list ...auth.User) *auth.Users {
	return mustUsers(t, auth.Config{Users: list, NoAuthUser: name})
}

// allowOnly returns permissions with the given allow lists.
func allowOnly(publish, subscribe []string) *auth.Permissions {
	return &auth.Permissions{
		Publish:   auth.SubjectRules{Allow: publish},
		Subscribe: auth.SubjectRules{Allow: subscribe},
	}
}
