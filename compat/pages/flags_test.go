package pages

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"shoal/compat/internal/broker"
)

var (
	codeSpan = regexp.MustCompile("`((?:shoal |bin/shoal |scripts/|docker |kubectl )[^`]*)`")
	// A call begins a command, or follows the arguments with which Docker and Kubernetes select a container.
	shoalCall = regexp.MustCompile(`(?:^|[|;&(] ?|\b(?:while|until|sudo|ssh \w+|[A-Z_]+=\S*|docker exec \S+) | -- |docker run .* )` +
		`(?:bin/|/)?shoal(?::\S+)?(?:$| ([^|;&#)>]*))`)
	scriptCall = regexp.MustCompile(`(?:^|\s)(scripts/[\w./-]+)([^|;&#]*)`)
	goCall     = regexp.MustCompile(`\bgo (?:test|run) ([^#]*)`)
	flagWord   = regexp.MustCompile(`(?:^|\s)--?([A-Za-z][\w.-]*)`)
	plainWord  = regexp.MustCompile(`^[a-z][a-z-]*$`)
	localPath  = regexp.MustCompile(`\s(?:\./|(?:deploy/))[\w/.-]+`)
	testName   = regexp.MustCompile(`-(?:run|bench) '?(\w+)`)
)

// TestFlags checks that commands, flags and scripts exist. It covers the commands that TestPages does not run, and
// those in sentences and tables.
func TestFlags(t *testing.T) {
	f := &flagChecker{t: t, cache: make(map[string]string)}
	for _, page := range allPages(t) {
		text := read(t, page)
		var lines []string
		for _, c := range commandsOf(text) {
			if reasonFor(page, c) != "" {
				lines = append(lines, c.text)
			}
		}
		for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
			lines = append(lines, m[1])
		}
		for _, line := range lines {
			if unknown := f.unknown(line); len(unknown) > 0 {
				t.Errorf("%s: %s: there is no %q", page, line, unknown)
			}
		}
	}
	for _, line := range []string{
		"shoal wrong", "shoal kv wrong", "shoal sub 'a.>' --wrong", "docker run --name shoal -d shoal --wrong", "kubectl exec x -- /shoal members --wrong",
		"scripts/wrong", "scripts/chaos --wrong", "scripts/cluster wrong", "scripts/cluster up 3 -- --wrong", "go test ./streams -wrong",
		"go test ./streams -run NoSuchName", "kubectl apply -k deploy/wrong",
	} {
		if unknown := f.unknown(line); len(unknown) != 1 {
			t.Errorf("%s: found %q, want one mistake", line, unknown)
		}
	}
}

type flagChecker struct {
	t     *testing.T
	cache map[string]string // help pages by topic, and definitions by file
}

var quoted = regexp.MustCompile(`'[^']*'|\\?\n`)

// unknown returns the words of a command line that name nothing.
func (f *flagChecker) unknown(line string) (words []string) {
	if m := goCall.FindStringSubmatch(line); m != nil {
		return f.unknownToGo(" " + m[1])
	}
	line = quoted.ReplaceAllString(line, " ")
	for _, m := range shoalCall.FindAllStringSubmatch(line, -1) {
		words = append(words, f.unknownToShoal(m[1])...)
	}
	for _, m := range scriptCall.FindAllStringSubmatch(line, -1) {
		own, passed, _ := strings.Cut(m[2], " -- ")
		words = slices.Concat(words, f.unknownToScript(m[1], own), f.unknownToShoal(passed))
	}
	for _, name := range localPath.FindAllString(line, -1) {
		if _, err := os.Stat(filepath.Join(repository, name[1:])); err != nil && name[1] != '.' {
			words = append(words, name)
		}
	}
	return words
}

// help returns the output of shoal help, or "" for an unknown topic.
func (f *flagChecker) help(topic ...string) string {
	key := strings.Join(topic, " ")
	if _, ok := f.cache[key]; !ok {
		binary, err := broker.Shoal.Binary()
		must(f.t, err)
		out, _ := exec.Command(binary, append([]string{"help"}, topic...)...).Output()
		f.cache[key] = string(out)
	}
	return f.cache[key]
}

func (f *flagChecker) unknownToShoal(args string) []string {
	topic, words := []string{"all"}, append(strings.Fields(args), "", "")
	if plainWord.MatchString(words[0]) {
		if topic = words[:1]; plainWord.MatchString(words[1]) && strings.Contains(f.help(topic...), "\nActions") {
			topic = words[:2]
		}
	}
	if f.help(topic...) == "" {
		return topic[len(topic)-1:]
	}
	return unknownFlags(args, f.help(topic...)+" --help ")
}

// unknownToScript looks in the script, and in the Go programs that it builds.
func (f *flagChecker) unknownToScript(script, args string) []string {
	info, err := os.Stat(filepath.Join(repository, script))
	if err != nil {
		return []string{script}
	}
	if info.IsDir() {
		return nil
	}
	text := read(f.t, script)
	if action, _, _ := strings.Cut(strings.TrimSpace(args), " "); plainWord.MatchString(action) && !strings.Contains(text, script+" "+action) {
		return []string{action}
	}
	return unknownFlags(args, text+f.sources(text)+" --help ")
}

func (f *flagChecker) unknownToGo(args string) []string {
	sources := f.sources(args)
	words := unknownFlags(args, sources+" -C -v -run -bench -benchtime -count -race -timeout -rapid.checks ")
	for _, m := range testName.FindAllStringSubmatch(args, -1) {
		if !regexp.MustCompile(`func (Test|Benchmark)\w*` + strings.TrimPrefix(m[1], "Test")).MatchString(sources) {
			words = append(words, m[1])
		}
	}
	for _, dir := range localPath.FindAllString(args, -1) {
		if f.sources(dir) == "" {
			words = append(words, dir)
		}
	}
	return words
}

// definition matches the lines of Go code that define a flag or a test.
var definition = regexp.MustCompile(`(?m)^func \w+|\.(?:Bool|Int|Int64|Uint64|Float64|String|Duration|Func|Text)?(?:Var)?\((?:[^,"\n]+, )?"[\w-]+",`)

// sources returns the definitions in the packages that text names, in either module.
func (f *flagChecker) sources(text string) (all string) {
	for _, dir := range localPath.FindAllString(text, -1) {
		for _, module := range []string{"", "compat"} {
			files, err := filepath.Glob(filepath.Join(repository, module, dir[1:], "*.go"))
			must(f.t, err)
			for _, file := range files {
				if _, ok := f.cache[file]; !ok {
					f.cache[file] = strings.Join(definition.FindAllString(read(f.t, strings.TrimPrefix(file, repository)), -1), "\n")
				}
				all += f.cache[file] + "\n"
			}
		}
	}
	return all
}

// unknownFlags returns the flags in args that known has neither with dashes nor in quotes.
func unknownFlags(args, known string) (words []string) {
	for _, m := range flagWord.FindAllStringSubmatch(args, -1) {
		if !strings.Contains(known, `"`+m[1]+`",`) && !regexp.MustCompile(`-`+regexp.QuoteMeta(m[1])+`[^\w-]`).MatchString(known) {
			words = append(words, m[1])
		}
	}
	return words
}
