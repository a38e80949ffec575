package pages

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"shoal/compat/internal/broker"
)

const (
	repository = "../.."
	// pageVariable names the page when the test runs inside its sandbox.
	pageVariable = "PAGE_UNDER_TEST"
	// timeout limits a command, which normally takes a few seconds at most.
	timeout = time.Minute
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "pages-build-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	broker.UseBuildDir(dir)
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func allPages(t *testing.T) []string {
	pages, err := fs.Glob(os.DirFS(repository), "docs/*.md")
	must(t, err)
	return append(pages, "README.md", "examples/README.md")
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, name))
	must(t, err)
	return string(text)
}

// TestPages starts itself in a sandbox for each page, and there runs the commands.
func TestPages(t *testing.T) {
	if page := os.Getenv(pageVariable); page != "" && os.Getppid() == 1 {
		runPage(t, page)
		return
	}
	if err := exec.Command(repository+"/scripts/isolated", "sh", "-c", "command -v curl && command -v openssl").Run(); err != nil {
		t.Skip("the sandbox needs Linux, root, ip, curl and openssl")
	}
	root, err1 := filepath.Abs(repository)
	shoal, err2 := broker.Shoal.Binary()
	oracle, err3 := broker.Oracle.Binary()
	tool, err4 := broker.Tool.Binary()
	self, err5 := os.Executable()
	must(t, errors.Join(err1, err2, err3, err4, err5))
	for _, page := range allPages(t) {
		if !slices.ContainsFunc(commandsOf(read(t, page)), func(c command) bool { return reasonFor(page, c) == "" }) {
			continue
		}
		t.Run(strings.ReplaceAll(strings.TrimPrefix(page, "docs/"), "/", "-"), func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command("unshare", "--pid", "--mount", "--net", "--uts", "--kill-child",
				"testdata/sandbox", t.TempDir(), root, shoal, oracle, tool, self, "-test.run=^TestPages$", "-test.v")
			cmd.Env = []string{pageVariable + "=" + page, "PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8"}
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			must(t, err)
		})
	}
}

// TestRules fails for a rule that no command needs any more, and logs the commands that TestPages does not run.
func TestRules(t *testing.T) {
	used, total, listed := make(map[where]bool), 0, 0
	for _, page := range allPages(t) {
		for _, c := range commandsOf(read(t, page)) {
			for _, r := range notRun {
				used[r.where] = used[r.where] || r.matches(page, c)
			}
			for _, r := range rules {
				used[r.where] = used[r.where] || r.matches(page, c)
			}
			if total++; reasonFor(page, c) != "" {
				listed++
				t.Logf("%s:%d: %.40q: %s", page, c.line, c.text, reasonFor(page, c))
			}
		}
	}
	t.Logf("TestPages runs %d of %d commands", total-listed, total)
	for w, ok := range used {
		if !ok {
			t.Errorf("no command matches the rule for %q", w)
		}
	}
}

func (w where) matches(page string, c command) bool {
	return (w.page == "" || w.page == page || path.Join("docs", w.page) == page) &&
		(strings.HasPrefix(c.text, w.start) || w.start == "## "+c.chapter)
}

// reasonFor returns why a command is not run, or "".
func reasonFor(page string, c command) string {
	for _, r := range notRun {
		if r.matches(page, c) {
			return r.reason
		}
	}
	return ""
}

// terminal runs the commands of one page.
type terminal struct {
	t       *testing.T
	page    string
	exports map[string]string // by machine
	running []*process
}

// process is a command that has been started.
type process struct {
	command
	rule
	cmd   *exec.Cmd
	file  string // receives the output
	ended chan struct{}
}

func runPage(t *testing.T, page string) {
	term := &terminal{t: t, page: page, exports: make(map[string]string)}
	prepared := make(map[where]bool)
	for _, c := range commandsOf(read(t, page)) {
		if reasonFor(page, c) != "" {
			continue
		}
		var r rule
		if i := slices.IndexFunc(rules, func(r rule) bool { return r.matches(page, c) }); i >= 0 {
			r = rules[i]
		}
		if !prepared[r.where] {
			prepared[r.where] = true
			term.stop(r.stop)
			for _, step := range parseBlock("console", r.before) {
				step.line = c.line
				term.run(step, rule{})
			}
		}
		c.text = strings.NewReplacer(r.fill...).Replace(c.text)
		if r.unstable != "" {
			c.output = slices.DeleteFunc(c.output, regexp.MustCompile(r.unstable).MatchString)
		}
		for i := range c.output {
			c.output[i] = strings.ReplaceAll(c.output[i], r.sample+"…", "…")
		}
		term.run(c, r)
	}
	term.stop("abc")
}

// staysRunning matches what servers and subscribers print when they are ready.
var staysRunning = regexp.MustCompile(`\[INF\] Server is ready|press ctrl-C to stop`)

// run waits until a command has ended, or is ready and stays in the background.
func (term *terminal) run(c command, r rule) {
	p, began := term.start(c, r), time.Now()
	term.await(p, func() (problem string, final bool) {
		switch {
		case !p.hasEnded() && (r.silent || staysRunning.MatchString(p.printed())):
			term.running = append(term.running, p)
			return "", true
		case !p.hasEnded():
			return "it does not end", false
		}
		if problem = p.problem(); problem != "" && r.repeat && time.Since(began) < timeout/4 {
			time.Sleep(200 * time.Millisecond)
			*p = *term.start(c, r)
			return problem, false
		}
		return problem, true
	})
	if strings.HasPrefix(c.text, "export ") || strings.HasPrefix(c.text, "cd ") {
		term.exports[c.machine] += c.text + "\n"
	}
	term.t.Logf("%s$ %s", c.machine, c.text)
}

func (term *terminal) start(c command, r rule) *process {
	out, err := os.CreateTemp("", "output")
	must(term.t, err)
	defer out.Close()
	cmd, ended := exec.Command("ssh", c.machine, term.exports[c.machine]+strings.TrimSuffix(c.text, " &")), make(chan struct{})
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(r.input), out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	must(term.t, cmd.Start())
	go func() {
		defer close(ended)
		_ = cmd.Wait() // problem checks the status
	}()
	return &process{c, r, cmd, out.Name(), ended}
}

// await polls until check finds no problem. It ends the test if the problem is final or lasts too long.
func (term *terminal) await(p *process, check func() (problem string, final bool)) {
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		problem, final := check()
		if problem == "" {
			return
		}
		if final || time.Now().After(deadline) {
			term.t.Fatalf("%s:%d: %s$ %s\n%s\n%s; correct the page, or add a rule to rules_test.go",
				term.page, p.line, p.machine, p.text, p.printed(), problem)
		}
	}
}

// stop checks the output of the commands in the background of some machines, and presses ctrl-C.
func (term *terminal) stop(machines string) {
	var stopped []*process
	for _, p := range term.running {
		if strings.Contains(machines, p.machine) {
			term.await(p, func() (string, bool) { return p.problem(), p.hasEnded() })
			stopped = append(stopped, p)
		}
	}
	for _, p := range stopped {
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGINT) // it may have ended
	}
	for _, p := range stopped {
		select {
		case <-p.ended:
		case <-time.After(timeout):
			term.t.Fatalf("%s ignores ctrl-C", p.text)
		}
	}
	term.running = slices.DeleteFunc(term.running, func(p *process) bool { return slices.Contains(stopped, p) })
}

func (p *process) printed() string {
	text, _ := os.ReadFile(p.file)
	return string(text)
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// problem compares the status and the output so far with the page.
func (p *process) problem() string {
	if p.hasEnded() && p.cmd.ProcessState.ExitCode() != p.status {
		return fmt.Sprintf("%v, want %d", p.cmd.ProcessState, p.status)
	}
	if line := missingLine(p.output, p.printed(), p.anyFigure); line != "" {
		return fmt.Sprintf("the output lacks %q", line)
	}
	return ""
}
