package command

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/term"

	"shoal/command/cmdline"
	"shoal/command/console"
)

const (
	// defaultCost matches the NATS tools. A login takes about 0.1 seconds.
	defaultCost = 11
	// maxCost already takes over ten seconds, while the default login timeout is two.
	maxCost = 17
	// maxPasswordLength is the number of bytes that bcrypt uses.
	maxPasswordLength = 72
)

// passwdCommand is `shoal passwd`.
func passwdCommand(std console.Streams) *cli.Command {
	p := passwd{Streams: std, cost: defaultCost}
	return &cli.Command{
		Name:  "passwd",
		Usage: "print the bcrypt hash of a password",
		Description: "Prints a hash that a server accepts in place of a password or token. On a terminal, the command asks for the " +
			"password twice and does not show it. Otherwise it reads one line from standard input. --generate creates a " +
			"password and prints it before its hash.",
		Flags: []cli.Flag{
			&cli.GenericFlag{Name: "cost", Usage: "bcrypt cost; each step doubles the time of a login and of a guess, `N`",
				DefaultText: fmt.Sprint(defaultCost), Value: cmdline.Int(&p.cost, bcrypt.MinCost, maxCost)},
			&cli.BoolFlag{Name: "generate", Usage: "generate a random password", Destination: &p.generate},
		},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				// Do not print the argument: it may be the password.
				return errors.New("passwd: takes no arguments, because other users can see them; it asks for the password")
			}
			return p.run()
		},
	}
}

// passwd implements `shoal passwd`.
type passwd struct {
	console.Streams
	cost     int
	generate bool
}

func (p *passwd) run() error {
	password, err := p.password()
	if err != nil {
		return fmt.Errorf("passwd: %w", err)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), p.cost)
	if err != nil {
		return fmt.Errorf("passwd: %w", err)
	}
	if p.generate {
		fmt.Fprintln(p.Out, password)
	}
	_, err = fmt.Fprintln(p.Out, string(hash))
	return err
}

func (p *passwd) password() (string, error) {
	if p.generate {
		return rand.Text(), nil // 130 bits
	}
	password, err := p.read()
	switch {
	case err != nil:
		return "", err
	case password == "":
		return "", errors.New("the password is empty")
	case len(password) > maxPasswordLength:
		return "", fmt.Errorf("the password has %d bytes, but bcrypt uses only the first %d", len(password), maxPasswordLength)
	}
	return password, nil
}

func (p *passwd) read() (string, error) {
	if file, ok := p.In.(*os.File); ok && console.IsTerminal(file) {
		return p.askTwice(int(file.Fd()))
	}
	const maxInput = 4096 // enough to report the length of an overlong password
	in := bufio.NewReader(io.LimitReader(p.In, maxInput))
	line, err := in.ReadString('\n')
	if err != nil && err != io.EOF {
		return "", fmt.Errorf("cannot read standard input: %w", console.Cause(err))
	}
	if _, err := in.ReadByte(); err == nil {
		return "", errors.New("standard input has more than one line, only one password is hashed at a time")
	}
	return strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"), nil
}

// askTwice reads and confirms a password on a terminal. Prompts go to standard error, because standard output
// may be redirected to a file.
func (p *passwd) askTwice(terminal int) (string, error) {
	var answers [2]string
	for i, question := range []string{"Password: ", "Repeat password: "} {
		fmt.Fprint(p.Err, question)
		answer, err := term.ReadPassword(terminal)
		fmt.Fprintln(p.Err)
		if err != nil {
			return "", fmt.Errorf("cannot read from the terminal: %w", console.Cause(err))
		}
		answers[i] = string(answer)
	}
	if answers[0] != answers[1] {
		return "", errors.New("the passwords do not match, try again")
	}
	return answers[0], nil
}
