package precheck

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"shoal/command/console"
)

// The two images of a release, and their user.
const (
	plainImage = "shoal:VERSION (docs/install.md)"
	shellImage = "shoal:VERSION-busybox (docs/install.md)"
	imageUser  = "65532"
)

// project is a compose file.
type project struct {
	report     *report
	file       *file
	top        tree
	env        map[string]string // for the variables in the file itself
	needsShell bool
}

// container is a service that runs nats-server.
type container struct {
	server
	project *project
	service tree
	mounts  map[string]string // local paths by paths in the container
	inline  map[string]*file  // files without a local path
}

var (
	serverImage    = regexp.MustCompile(`(^|/)nats(-server)?([:@][^/]*)?$`)
	streamingImage = regexp.MustCompile(`(^|/)nats-streaming([:@][^/]*)?$`)
	serverService  = regexp.MustCompile(`^nats([-_]?server)?[-_]?\d*$`)
)

// describeCompose finds the services that run nats-server.
func describeCompose(r *report, f *file, top tree) (*installation, error) {
	p := &project{report: r, file: f, top: top, env: make(map[string]string)}
	readEnvFile(p.localPath(".env"), p.env)
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		p.env[name] = value
	}
	in := &installation{}
	var names []string
	for _, name := range top.tree("services").keys() {
		service := p.service(top, name, 0)
		switch image := p.peek(service["image"]); {
		case streamingImage.MatchString(image):
			r.addMissing("NATS Streaming (STAN)", "service "+name)
		case serverImage.MatchString(image), serverService.MatchString(name):
			if !serverImage.MatchString(image) || service["build"] != nil {
				r.addGap("The command and the files inside a custom image", "service "+name)
			}
			in.servers = append(in.servers, p.server(name, service, image))
		default:
			continue
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s: is a compose file, but none of its services has an image such as nats or bitnami/nats", f.name)
	}
	if top["include"] != nil {
		r.add(unchecked, "The compose files that this one includes")
	}
	image := plainImage
	if p.needsShell {
		image = shellImage + ", which has a shell and wget"
	}
	in.kind = fmt.Sprintf("a compose file with %s (%s)", console.Plural(len(names), "NATS server"), strings.Join(names, ", "))
	in.replace = "Change the image to " + image
	in.beside = "Add a service with a new volume and the image " + image
	return in, nil
}

// service returns a service together with what it extends.
func (p *project) service(top tree, name string, depth int) tree {
	const maxDepth = 8
	service := asTree(top.tree("services")[name])
	base := cmp.Or(service.text("extends"), service.text("extends.service"))
	if base == "" || depth == maxDepth {
		return service
	}
	if other := service.text("extends.file"); other != "" {
		top = nil
		if f := localFile(p.localPath(other)); f != nil {
			if documents, _ := parseYAML(f.text); len(documents) > 0 {
				top = documents[0]
			}
		}
		if top == nil {
			p.report.addGap("Compose files that cannot be read here", other)
		}
	}
	inherited := p.service(top, base, depth+1)
	merged := tree{}.merge(inherited).merge(service)
	for _, key := range []string{"volumes", "configs", "secrets", "environment"} {
		merged[key] = slices.Concat(inherited.list(key), service.list(key))
	}
	return merged
}

func (p *project) localPath(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(p.file.name), name)
}

// text returns a scalar with its variables replaced, and reports those that are unset.
func (p *project) text(v any) string { return expand(asText(v), p.env, p.unset) }

// peek is like text, for values that may not matter.
func (p *project) peek(v any) string { return expand(asText(v), p.env, func(string) {}) }

func (p *project) unset(name string) { p.report.addUnset(name, p.file.name) }

// words returns a command that is written as a list or as a string.
func (p *project) words(command any) (words []string) {
	list, ok := command.([]any)
	if !ok {
		return splitWords(p.text(command))
	}
	for _, word := range list {
		words = append(words, p.text(word))
	}
	return words
}

func (p *project) server(name string, service tree, image string) *server {
	c := &container{project: p, service: service, mounts: make(map[string]string), inline: make(map[string]*file)}
	c.server = server{name: "service " + name, dir: path.Join("/", p.peek(service["working_dir"])), env: make(map[string]string), open: c.find}
	c.readEnvironment()
	c.readMounts()
	c.readCommand()
	if strings.Contains(image, "bitnami") {
		c.readBitnamiVariables()
	}
	c.checkHealthCommand()
	if service["user"] == nil && service["volumes"] != nil {
		p.report.add(differs, "The image runs as user "+imageUser+", who needs access to the volumes", c.name)
	}
	return &c.server
}

func (c *container) readEnvironment() {
	p := c.project
	for _, f := range c.service.list("env_file") {
		readEnvFile(p.localPath(cmp.Or(p.peek(f), p.peek(asTree(f)["path"]))), c.env)
	}
	for _, item := range c.service.list("environment") {
		variables := asTree(item)
		if name, value, ok := strings.Cut(asText(item), "="); ok {
			variables = tree{name: value}
		} else if name != "" {
			variables = tree{name: nil}
		}
		for name, value := range variables {
			if value == nil {
				value = "$" + name
			}
			c.env[name] = p.peek(value)
		}
	}
}

func (c *container) readMounts() {
	p := c.project
	for _, volume := range c.service.list("volumes") {
		source, target, _ := strings.Cut(p.peek(volume), ":")
		target, _, _ = strings.Cut(target, ":")
		if long := asTree(volume); long != nil {
			source, target = p.peek(long["source"]), p.peek(long["target"])
		}
		if _, named := p.top.tree("volumes")[source]; !named && source != "" && target != "" {
			c.mounts[path.Clean(target)] = p.localPath(source)
		}
	}
	for kind, dir := range map[string]string{"configs": "/", "secrets": "/run/secrets"} {
		for _, item := range c.service.list(kind) {
			name := cmp.Or(asText(item), asTree(item).text("source"))
			target := cmp.Or(p.peek(asTree(item)["target"]), name)
			if !path.IsAbs(target) {
				target = path.Join(dir, target)
			}
			if source := asTree(p.top.tree(kind)[name]); source["content"] != nil {
				c.inline[target] = &file{name: kind + "." + name, text: p.text(source["content"])}
			} else {
				c.mounts[target] = p.localPath(p.peek(source["file"]))
			}
		}
	}
}

// imageConfigs are the files that the images of nats-server read if they get no command.
var imageConfigs = []string{
	"/etc/nats/nats-server.conf", "/nats-server.conf", "/bitnami/nats/conf/nats-server.conf", "/opt/bitnami/nats/conf/nats-server.conf",
}

func (p *project) usesImagePassword() bool { return strings.Contains(p.file.text, "//ruser:") }

// mounted returns the local path of a file in the container, or "".
func (c *container) mounted(name string) string {
	for dir := name; len(dir) > 1; dir = path.Dir(dir) {
		if source, ok := c.mounts[dir]; ok {
			return filepath.Join(source, name[len(dir):])
		}
	}
	return ""
}

func (c *container) find(name string) *file {
	switch local := c.mounted(name); {
	case c.inline[name] != nil:
		return c.inline[name]
	case local != "":
		return localFile(local)
	case slices.Contains(imageConfigs, name):
		if c.project.usesImagePassword() {
			c.project.report.add(fails, "Routes use the well-known cluster password of the old image, but shoal's image generates one", c.name).advice = "Give all servers --cluster with a password of your own."
		}
		return &file{name: name, text: "http_port: 8222, cluster { port: 6222 }"}
	}
	return nil
}
