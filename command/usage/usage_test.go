package usage

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

func testApp() *cli.App {
	count := &cli.IntFlag{Name: "count", Usage: "stop after `N` messages"}
	return &cli.App{
		Version: "1.2.3",
		Flags: []cli.Flag{
			&cli.StringFlag{Category: "Server", Name: "pass", EnvVars: []string{"SHOAL_PASS"}, Usage: "the user's `PASSWORD`"},
			&cli.BoolFlag{Category: "Server", Name: "jetstream", Aliases: []string{"js"}},
			&cli.BoolFlag{Name: "private", Hidden: true},
		},
		Commands: []*cli.Command{
			{Name: "pub", Description: `.hidden \n`, Flags: []cli.Flag{count, &cli.StringFlag{Name: "H"}}},
			{Name: "sub", Flags: []cli.Flag{count, &cli.BoolFlag{Name: "raw"}, &cli.StringFlag{Name: "s"}}},
			{Name: "kv", Subcommands: []*cli.Command{{Name: "put", ArgsUsage: "KEY", Flags: []cli.Flag{&cli.BoolFlag{Name: "create"}}}}},
		},
	}
}

func output(args ...string) (string, error) {
	var out strings.Builder
	err := Run(testApp(), nil, append([]string{"shoal"}, args...), console.Streams{Out: &out})
	return out.String(), err
}

func TestManual(t *testing.T) {
	t.Setenv("SHOAL_PASS", "private")
	page, err := output("help", "--man")
	if err != nil || strings.Contains(page, "private") {
		t.Fatalf("%v\n%s", err, page)
	}
	for _, want := range []string{"shoal 1.2.3", `\-js, \-\-jetstream`, "shoal kv put KEY", `\-\-create`, `\&.hidden \en`, "$SHOAL_PASS"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %s:\n%s", want, page)
		}
	}
}

func TestCompletion(t *testing.T) {
	if _, err := output("completion", "csh"); err == nil || !strings.Contains(err.Error(), "bash, zsh or fish") {
		t.Errorf("an unknown shell: %v", err)
	}
	script, err := output("completion", "bash")
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ typed, want string }{
		{"p", "pub"},
		{"kv", "kv"},
		{"--p", "--pass"},
		{"--pass x -j", "-js"},
		{"--pass p", ""},
		{"kv ''", "put"},
		{"kv put a --c", "--create"},
		{"sub orders --", "--count --raw --help"},
		{"sub p", ""},
		{"help s", "sub"},
		{"completion z", "zsh"},
	} {
		got, err := exec.Command("bash", "-c", script+"COMP_WORDS=(shoal "+tt.typed+`)
			COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _shoal; printf %s "${COMPREPLY[*]}"`).CombinedOutput()
		if err != nil || string(got) != tt.want {
			t.Errorf("shoal %s completes to %q, want %q: %v", tt.typed, got, tt.want, err)
		}
	}
}

func TestFlagsFirst(t *testing.T) {
	app := testApp()
	for _, tt := range []struct{ args, want string }{
		{"shoal", "shoal"},
		{"shoal -p 4222", "shoal -p 4222"},
		{"shoal frob x -D", "shoal frob x -D"},
		{"shoal sub a", "shoal sub -- a"},
		{"shoal sub a --count 3", "shoal sub --count 3 -- a"},
		{"shoal sub a --count=3 --raw", "shoal sub --count=3 --raw -- a"},
		{"shoal sub --raw a -s x", "shoal sub --raw -s x -- a"},
		{"shoal pub a -H k:v - --count 2", "shoal pub -H k:v --count 2 -- a -"},
		{"shoal pub --count 2 -- a -b", "shoal pub --count 2 -- a -b"},
		{"shoal pub a -- --count", "shoal pub -- a --count"},
		{"shoal pub a --count", "shoal pub --count"},
	} {
		if got := flagsFirst(app, strings.Fields(tt.args)); !slices.Equal(got, strings.Fields(tt.want)) {
			t.Errorf("%s became %v, want %s", tt.args, got, tt.want)
		}
	}
}
