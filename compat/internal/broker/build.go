package broker

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Kind is a server program: nats-server or shoal.
type Kind struct {
	// Name identifies the program in reports.
	Name string
	// path is the binary that At has set.
	path string
	// binaryEnv is the environment variable that can give the path of a prebuilt binary.
	binaryEnv string
	// buildDir is the directory of the module to build, relative to compat's go.mod.
	buildDir string
	// buildPackage is the main package to build.
	buildPackage string
	// arguments returns the command line for the settings. It may write files to dir.
	arguments func(s Settings, dir string) ([]string, error)
}

// Oracle is nats-server, whose behaviour is right by definition.
var Oracle = Kind{
	Name:      "nats-server",
	binaryEnv: "NATS_SERVER_BIN",
	buildDir:  ".", buildPackage: "github.com/nats-io/nats-server/v2",
	arguments: func(s Settings, dir string) ([]string, error) {
		if len(s) == 0 {
			return nil, nil
		}
		return configFile(dir, s.config())
	},
}

// Shoal is the broker of this repository.
var Shoal = Kind{
	Name:      "shoal",
	binaryEnv: "SHOAL_BIN",
	buildDir:  "..", buildPackage: ".",
	arguments: func(s Settings, dir string) ([]string, error) {
		if s[configKey] == "" {
			return s.flags(), nil
		}
		flags, err := configFile(dir, s[configKey])
		return append(flags, s.flags()...), err
	},
}

// Tool is the nats command line tool. It is not a server, so only [Kind.Binary] applies.
var Tool = Kind{Name: "nats", binaryEnv: "NATS_CLI_BIN", buildDir: "natscli", buildPackage: "github.com/nats-io/natscli/nats"}

// configFile writes a configuration file, and returns the flags for it.
func configFile(dir, text string) ([]string, error) {
	file := filepath.Join(dir, "server.conf")
	return []string{"-c", file}, os.WriteFile(file, []byte(text), 0o600)
}

var (
	buildDir   string
	buildMutex sync.Mutex
	binaries   = map[string]string{}
)

// UseBuildDir sets the directory that binaries are built into. Call it before the first Start.
func UseBuildDir(dir string) { buildDir = dir }

// BuildDir returns the directory that UseBuildDir has set.
func BuildDir() string { return buildDir }

// At returns the same kind of server with another binary.
func (k Kind) At(path string) Kind {
	k.path = path
	return k
}

// Binary returns the path of the program. The first call in a process builds it, unless the environment names
// a prebuilt binary.
func (k Kind) Binary() (string, error) {
	buildMutex.Lock()
	defer buildMutex.Unlock()
	if path := cmp.Or(k.path, binaries[k.Name]); path != "" {
		return path, nil
	}
	path := os.Getenv(k.binaryEnv)
	if path == "" {
		path = filepath.Join(buildDir, k.Name)
		if err := k.buildTo(path); err != nil {
			return "", err
		}
	}
	binaries[k.Name] = path
	return path, nil
}

// buildTo builds the program. It locates go.mod first, because each package's tests run in a different
// directory.
func (k Kind) buildTo(path string) error {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return fmt.Errorf("find go.mod: %w", err)
	}
	folder := filepath.Join(filepath.Dir(strings.TrimSpace(string(gomod))), k.buildDir)
	build := exec.Command("go", "build", "-C", folder, "-o", path, k.buildPackage)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", k.Name, err, output)
	}
	return nil
}
