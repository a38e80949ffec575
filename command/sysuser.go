package command

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/urfave/cli/v2"

	"shoal/command/secrets"
	"shoal/node"
	"shoal/node/auth"
)

// systemPasswordVariable is the environment variable that can replace --sys_pass_file.
const systemPasswordVariable = "SHOAL_SYS_PASS"

// systemUser is the user of --sys_user, who can monitor and control servers through the system account.
type systemUser struct{ name, passwordFile string }

func (u *systemUser) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Category: categoryAuth, Name: "sys_user",
			Usage: "add the system account user `NAME`, which the nats server commands need; other clients are not affected " +
				"[$" + systemPasswordVariable + " holds the password]",
			Destination: &u.name},
		&cli.StringFlag{Category: categoryAuth, Name: "sys_pass_file",
			Usage: "`FILE` with the password of --sys_user, or its bcrypt hash", Destination: &u.passwordFile},
	}
}

// addTo returns an authenticator that admits the system user to account and passes all other clients to a. A
// nil a admits them all.
func (u *systemUser) addTo(a node.Authenticator, account string, log *slog.Logger) (node.Authenticator, error) {
	if u.name == "" {
		if u.passwordFile != "" {
			return nil, errors.New("--sys_pass_file: needs --sys_user as well")
		}
		return a, nil
	}
	password, err := u.password(log)
	if err != nil {
		return nil, err
	}
	rest, _ := a.(*auth.Users)
	if rest != nil && rest.Has(u.name) {
		return nil, fmt.Errorf("--sys_user: there is a user %q already, choose another name", u.name)
	}
	system, err := auth.New(auth.Config{Users: []auth.User{{
		Name:     u.name,
		Password: password,
		Account:  cmp.Or(account, node.SystemAccount),
	}}})
	if err != nil {
		return nil, fmt.Errorf("--sys_user: %w", err)
	}
	return auth.NewOverlay(system, rest), nil
}

func (u *systemUser) password(log *slog.Logger) (string, error) {
	password := os.Getenv(systemPasswordVariable)
	if file := u.passwordFile; file != "" {
		var err error
		if password, err = secrets.ReadFile(file, "the password of the system user", log); err != nil {
			return "", fmt.Errorf("--sys_pass_file: %w", err)
		}
	}
	if password == "" {
		return "", fmt.Errorf("--sys_user: needs a password, in the file of --sys_pass_file or in %s", systemPasswordVariable)
	}
	return password, nil
}
