package precheck

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

var errNoValues = errors.New("no values of the chart")

// chartConfig is the path of the configuration file in the chart's pods.
const chartConfig = "/etc/nats-config/nats.conf"

// renderHint tells how to check what the values do not reveal.
const renderHint = "pipe the output of helm template into shoal migrate --check -"

// chart derives the server's configuration from the values of the official Helm chart. Settings that shoal
// accepts with any value, such as the host names of routes, are only approximated.
type chart struct {
	report *report
	values tree
}

// describeHelm recognizes the values of the chart, also below the key nats of a parent chart.
func describeHelm(r *report, f *file, top tree) (*installation, error) {
	inner := top.tree("nats")
	c := &chart{r, top}
	if !isCurrentLayout(top) && (isCurrentLayout(inner) || isOldLayout(inner) || isBitnamiLayout(inner)) {
		c.values = inner
	}
	var settings tree
	kind, image := "values for the NATS Helm chart", "container.image"
	switch {
	case isCurrentLayout(c.values):
		settings = c.current()
	case isBitnamiLayout(c.values):
		return nil, fmt.Errorf("%s: these values are not for the official NATS chart; %s", f.name, renderHint)
	case isOldLayout(c.values):
		settings, kind, image = c.old(), kind+" before 1.0", "nats.image"
	default:
		return nil, errNoValues
	}
	var text strings.Builder
	c.writeEntries(&text, settings)
	s := &server{name: f.name, args: []string{"-c", chartConfig}, env: map[string]string{"SERVER_NAME": "nats-0", "POD_NAME": "nats-0"}}
	s.open = func(path string) *file {
		if path != chartConfig {
			return nil
		}
		return &file{name: f.name, text: text.String(), generated: true}
	}
	for name, value := range c.values.tree("container.env") {
		s.env[name] = asText(value)
	}
	if args := c.values.list("container.merge.args"); args != nil {
		s.args = nil
		for _, arg := range args {
			s.args = append(s.args, asText(arg))
		}
	}
	for _, operation := range c.values.list("container.patch") {
		if o := asTree(operation); o.text("path") == "/args/-" {
			s.args = append(s.args, o.text("value"))
		}
	}
	if c.values.get("configMap.merge.data") != nil || c.values.get("nats.customConfigSecret") != nil {
		r.addGap("The values replace the chart's configuration file; check that file itself")
	}
	use := image + " set to " + plainImage
	if image == "nats.image" {
		use = image + " set to " + shellImage // its preStop hook runs a shell
	}
	return &installation{kind, []*server{s}, "Upgrade the release with " + use, "Install a second release with fsGroup " + imageUser + " and " + use}, nil
}

func (t tree) hasAny(paths string) bool {
	return slices.ContainsFunc(strings.Fields(paths), func(path string) bool { return t.get(path) != nil })
}

func isCurrentLayout(t tree) bool {
	return t.hasAny("config.cluster config.jetstream config.nats config.leafnodes config.websocket config.mqtt config.gateway " +
		"config.monitor config.resolver config.merge config.patch container.image container.env container.merge natsBox promExporter")
}

func isOldLayout(t tree) bool {
	return t.hasAny("nats.image nats.jetstream nats.limits nats.logging nats.tls nats.resources natsbox exporter.enabled " +
		"cluster.enabled leafnodes.enabled gateway.enabled mqtt.enabled websocket.enabled auth.enabled")
}

func isBitnamiLayout(t tree) bool {
	return t.tree("nats") == nil && t.hasAny("replicaCount resourceType persistence auth.user auth.credentials")
}

// current returns the configuration for the chart since version 1.0.
func (c *chart) current() tree {
	v := c.values.tree("config")
	settings := tree{
		"server_name": "nats-0", "pid_file": "/var/run/nats/nats.pid", "lame_duck_duration": "30s", "lame_duck_grace_period": "10s",
		"port": portOf(v.tree("nats"), 4222), "tls": c.tls("nats"),
	}
	switch {
	case v.enabled("monitor.tls"):
		settings["https_port"] = portOf(v.tree("monitor"), 8222)
	case v.text("monitor.enabled") != "false":
		settings["http_port"] = portOf(v.tree("monitor"), 8222)
	}
	for name, block := range defaultBlocks(v) {
		block["tls"] = c.tls(name)
		switch {
		case name == "websocket" && block["tls"] == nil:
			block["no_tls"] = true
		case name == "cluster" && v.text("cluster.routeURLs.user") != "" && v.text("cluster.routeURLs.password") != "":
			block["authorization"] = tree{"user": v.text("cluster.routeURLs.user"), "password": v.text("cluster.routeURLs.password")}
		}
		settings[name] = c.customize(block, "config."+name)
	}
	if v.enabled("jetstream") {
		settings["jetstream"] = c.customize(tree{
			"store_dir":        cmp.Or(v.text("jetstream.fileStore.dir"), "/data"),
			"max_file_store":   unquoted(cmp.Or(v.text("jetstream.fileStore.maxSize"), v.text("jetstream.fileStore.pvc.size"), "10Gi")),
			"max_memory_store": unquoted(cmp.Or(v.text("jetstream.memoryStore.maxSize"), "0")),
		}, "config.jetstream")
	}
	if v.enabled("resolver") {
		settings["resolver"] = c.customize(tree{"dir": "/data/resolver"}, "config.resolver")
	}
	return c.customize(settings, "config")
}

// defaultBlocks returns a block for each listener that v enables, in either layout.
func defaultBlocks(v tree) map[string]tree {
	blocks := make(map[string]tree)
	for name, port := range map[string]int{"cluster": 6222, "websocket": 8080, "leafnodes": 7422, "mqtt": 1883, "gateway": 7222} {
		if v.enabled(name) {
			blocks[name] = tree{"port": portOf(v.tree(name), port)}
		}
	}
	if cluster := blocks["cluster"]; cluster != nil {
		cluster.merge(tree{"name": "nats", "no_advertise": true, "routes": []any{"nats://nats-0:6222", "nats://nats-1:6222", "nats://nats-2:6222"}})
	}
	return blocks
}

func portOf(listener tree, standard int) any {
	return unquoted(cmp.Or(listener.text("port"), fmt.Sprint(standard)))
}

// unquoted marks a value that is written without quotes, in the notation of the chart.
func unquoted(text string) any {
	if text == "" {
		return nil
	}
	return "<< " + text + " >>"
}

// tls returns the TLS block of a listener, or nil.
func (c *chart) tls(listener string) any {
	key := "config." + listener + ".tls"
	if !c.values.enabled(key) {
		return nil
	}
	return c.customize(certificateBlock(listener, c.values.tree(key)), key)
}

func certificateBlock(listener string, v tree) tree {
	dir := cmp.Or(v.text("dir"), "/etc/nats-certs/"+listener)
	return tree{"cert_file": path.Join(dir, cmp.Or(v.text("cert"), "tls.crt")), "key_file": path.Join(dir, cmp.Or(v.text("key"), "tls.key"))}
}

// customize applies the values merge and patch below key to a block.
func (c *chart) customize(block tree, key string) tree {
	block, complete := applyPatch(block.merge(c.values.tree(key+".merge")), c.values.list(key+".patch"))
	if !complete {
		c.report.addGap("Patches that could not be applied", key+".patch")
	}
	return block
}

// writeEntries writes a block in the syntax of configuration files, without its braces.
func (c *chart) writeEntries(b *strings.Builder, block tree) {
	for _, key := range block.keys() {
		switch value := block[key]; {
		case value == nil, c.skipTemplate(value), c.skipTemplate(tree{key: value}):
		case strings.HasSuffix(key, "$include"):
			b.WriteString("include " + quote(asText(value)) + "\n")
		default:
			b.WriteString(quote(key) + ": ")
			c.writeValue(b, value)
		}
	}
}

// skipTemplate reports whether value is a template, and records the gap.
func (c *chart) skipTemplate(value any) bool {
	if !asTree(value).hasAny("$tplYaml $tplYamlSpread") {
		return false
	}
	c.report.addGap("Templates in the values; " + renderHint)
	return true
}

func (c *chart) writeValue(b *strings.Builder, value any) {
	switch v := value.(type) {
	case tree:
		b.WriteString("{\n")
		c.writeEntries(b, v)
		b.WriteString("}")
	case []any:
		b.WriteString("[\n")
		for _, item := range v {
			if !c.skipTemplate(item) {
				c.writeValue(b, item)
			}
		}
		b.WriteString("]")
	case string:
		if strings.HasPrefix(v, "<<") && strings.HasSuffix(v, ">>") {
			b.WriteString(strings.TrimSpace(v[2 : len(v)-2]))
		} else {
			b.WriteString(quote(v))
		}
	default:
		b.WriteString(asText(v))
	}
	b.WriteString("\n")
}

func quote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text) + `"`
}
